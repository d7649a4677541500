export { defineDevice, faultsOf } from './definition.ts';
export { failureOf, ignoreFramesOf, placeOf } from './failure.ts';
export { declaredInterval, declareInterval } from './interval.ts';
export { DeclaredMetrics } from './metrics.ts';
export { type DefinitionRun, runDefinition } from './run-definition.ts';
export { RunningDevice } from './running-device.ts';
export { defaultsOf, givenDefaultsSchema, type Settings, schemasLike, settingSchemasOf } from './settings.ts';
export type { DeviceDefinition, Imitation, Payload, Publish } from './types.d.ts';
