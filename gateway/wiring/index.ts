export { createAlerts } from './alerts.ts';
export { bufferDirectoryOf } from './buffer-maintenance.ts';
export type { GatewayDeps } from './deps.ts';
export { FleetParts } from './fleet.ts';
export { checkGatewayFormats } from './formats.ts';
export { createInputParts, type InputParts } from './inputs.ts';
export { progressFileOf, Readings } from './readings.ts';
export { ShardParts } from './shards.ts';
export { SiteParts } from './site.ts';
