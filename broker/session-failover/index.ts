export { LostSessions } from './lost-sessions.ts';
export { MissedReadings } from './missed-readings.ts';
export { userSessionKeys } from './notes.ts';
export type { FailoverParts } from './parts.ts';
export { Rejoin } from './rejoin.ts';
