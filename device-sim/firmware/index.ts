export { DIALECT_NAMES, DIALECTS, type Dialect, type DialectName } from './dialects.ts';
export { type Board, boardOf, bytesOf, type Firmware, type Send } from './firmware.ts';
export { imitatedFirmware } from './imitation.ts';
export { withRelay } from './relay.ts';
