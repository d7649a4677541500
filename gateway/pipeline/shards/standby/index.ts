export { coverageOf } from './coverage.ts';
export { type MirroredMessage, unknownMirroredFormat } from './record.ts';
export { StandByLog } from './standby-log.ts';
export { TakenOver } from './taken-over.ts';
