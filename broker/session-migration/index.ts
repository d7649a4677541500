export { type ClaimRequest, Claims } from './claims.ts';
export { Evacuation, type Offer } from './evacuation.ts';
export { MissedCleanStarts } from './missed-clean-starts.ts';
export { PAGE_BYTES } from './move-protocol.ts';
export { Mover, type MoveStore } from './mover.ts';
export type { SeenClaim } from './seen-claims.ts';
export type { ExportedSession } from './session-exporter.ts';
export { isUserKey } from './user-key.ts';
