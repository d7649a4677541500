export {
  type Command,
  type CommandResult,
  decodeRequest,
  encodeRequest,
  isCommand,
  type Request,
  type RequestId,
  rangeSchema,
  transactionSchema,
  unknownCommandFormat,
} from './commands.ts';
export { rangeIncludes } from './keys.ts';
export { Lessor } from './lessor.ts';
export { LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, STATE_LIMITS } from './limits.ts';
export { CoordinationMachine } from './machine.ts';
export { readSnapshot, snapshotPieces, unknownSnapshotFormat } from './snapshot.ts';
export { WatchHub } from './watch-hub.ts';
