export { defineDevice, faultsOf } from './definition.ts';
export { failureOf, ignoreFramesOf, placeOf } from './failure.ts';
export { declaredInterval, declareInterval } from './interval.ts';
export { DeclaredMetrics } from './metrics.ts';
export { type DefinitionRun, runDefinition } from './run-definition.ts';
export { type DeviceHost, RunningDevice } from './running-device.ts';
export { Sampler } from './sampler.ts';
export { defaultsOf, givenDefaultsSchema, type Settings, schemasLike, settingSchemasOf } from './settings.ts';
export type { DeviceBehavior, DeviceDefinition, Imitation, Payload, Publish } from './types.d.ts';
