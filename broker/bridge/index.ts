export { BRIDGE_SESSION_PREFIX } from '../persistence/state/index.ts';
export { Bridges } from './bridges.ts';
export type { BridgePort } from './port.ts';
