export { GATE_LIMITS, HealthGate } from './health-gate.ts';
export {
  NEW_DEVICE,
  rolledBack,
  runningVersion,
  type Slot,
  stepUpdate,
  type UpdateEvent,
  type UpdateState,
} from './machine.ts';
export { afterFailure, type RunRecord, recordFor } from './run-record.ts';
export type { ReleaseStore, SlotWriter } from './store.ts';
export { APP_PREFIX, APP_TRACK, FIRMWARE_TRACK, trackOf } from './tracks.ts';
export { Updater, type UpdaterOptions } from './updater.ts';
export {
  encodeWanted,
  parseWanted,
  RELEASE_SETTING,
  UPDATE_SETTING,
  type UpdateReport,
  updateReportSchema,
} from './wanted-release.ts';
