export { type ClaimRequest, Claims } from './claims.ts';
export { Mover, type MoveStore } from './mover.ts';
export type { ExportedSession } from './session-exporter.ts';
export { accountOf, clientIdOf, sessionKey } from './session-key.ts';
