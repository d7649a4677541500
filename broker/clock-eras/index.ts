export { lastNtpSyncMs } from '../../core/process/index.ts';
export { ClockEras } from './clock-eras.ts';
export { eraFile } from './era-file.ts';
