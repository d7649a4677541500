export { type FetchReleaseOptions, fetchRelease } from './fetch-release.ts';
export { GATE_LIMITS, type GateLimits, HealthGate } from './health-gate.ts';
export {
  NEW_DEVICE,
  rolledBack,
  runningVersion,
  type Slot,
  stepUpdate,
  type UpdateEffect,
  type UpdateEvent,
  type UpdateState,
  type Wanted,
} from './machine.ts';
export { afterFailure, type RunRecord, recordFor } from './run-record.ts';
export type { ReleaseStore, SlotWriter } from './store.ts';
export { APP_PREFIX, APP_TRACK, FIRMWARE_TRACK, type Track, trackOf } from './tracks.ts';
export { Updater, type UpdaterOptions } from './updater.ts';
export {
  encodeWanted,
  parseWanted,
  RELEASE_SETTING,
  UPDATE_SETTING,
  type UpdateReport,
  updateReportSchema,
  type WantedRelease,
} from './wanted-release.ts';
