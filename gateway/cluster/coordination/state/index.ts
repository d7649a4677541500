export {
  type Command,
  type CommandResult,
  decodeRequest,
  encodeRequest,
  isCommand,
  type Request,
  type RequestId,
  unknownCommandFormat,
} from './commands.ts';
export { rangeIncludes } from './keys.ts';
export { Lessor } from './lessor.ts';
export { STATE_LIMITS } from './limits.ts';
export { CoordinationMachine } from './machine.ts';
export { readSnapshot, snapshotPieces, unknownSnapshotFormat } from './snapshot.ts';
export { WatchHub } from './watch-hub.ts';
