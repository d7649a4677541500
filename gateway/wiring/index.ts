export { bufferDirectoryOf } from './buffer-maintenance.ts';
export { progressFileOf } from './checkpoints.ts';
export type { GatewayDeps } from './deps.ts';
export type { Feature, Finding, Running } from './feature.ts';
export { checkGatewayFormats } from './formats.ts';
export { listen } from './http.ts';
export { Readings } from './readings.ts';
export { Site } from './site.ts';
export { localStatus } from './status.ts';
