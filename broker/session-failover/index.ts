export { LostSessions } from './lost-sessions.ts';
export { userSessionKeys } from './notes.ts';
export type { FailoverParts } from './parts.ts';
export { Rejoin } from './rejoin.ts';
