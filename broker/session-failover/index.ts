export { LostSessions } from './lost-sessions.ts';
export type { FailoverParts } from './parts.ts';
