export { type ClaimRequest, Claims } from './claims.ts';
export type { GivenSession } from './giver.ts';
export { Mover, type MoveStore } from './mover.ts';
export { clientIdOf, sessionKey } from './session-key.ts';
