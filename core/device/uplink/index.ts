export type { UplinkConfig, UplinkLog } from './config.ts';
export type { Recorder } from './recorder.ts';
export { SettingsFile } from './settings-file.ts';
export { BACKFILL_ORDERS } from './spans.ts';
export { openUplink, type Uplink, type UplinkDeps } from './uplink.ts';
