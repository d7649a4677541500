export { LostSessions } from './lost-sessions.ts';
