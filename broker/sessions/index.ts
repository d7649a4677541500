export { type ClaimRequest, Claims, type ClaimsOptions } from './claims.ts';
export type { GivenSession } from './giver.ts';
export { Mover, type MoverOptions, type MoveStore } from './mover.ts';
export { clientIdOf, sessionKey } from './session-key.ts';
