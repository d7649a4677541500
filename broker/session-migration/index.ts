export { type ClaimRequest, Claims } from './claims.ts';
export { Mover, type MoveStore } from './mover.ts';
export type { GivenSession } from './session-exporter.ts';
export { accountOf, clientIdOf, sessionKey } from './session-key.ts';
