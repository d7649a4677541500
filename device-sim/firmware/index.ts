export { DIALECT_NAMES, DIALECTS, type Dialect } from './dialects.ts';
export { boardOf, type Firmware, type Send } from './firmware.ts';
export { imitatedFirmware } from './imitation.ts';
export { withRelay } from './relay.ts';
