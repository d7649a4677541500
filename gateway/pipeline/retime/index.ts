export { eraOf, isOnEarlierClock } from './entries.ts';
export type { Taken } from './intake-entries.ts';
export type { Amendment } from './letters.ts';
export type { RetimeTarget } from './move.ts';
export { eraKey, ProvisionalLog, unknownProvisionalFormat } from './provisional-log.ts';
export { removePoints } from './remove-points.ts';
export { Retimer } from './retimer.ts';
