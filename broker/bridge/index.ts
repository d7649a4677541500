export { Bridges } from './bridges.ts';
export { BRIDGE_SESSION_PREFIX, type BridgePort } from './port.ts';
