export { noteRecord } from './appender.ts';
export { keyOf } from './classifier.ts';
export type { Arrival, DecodedMessage, IntakeObserver, Refusal } from './decoder.ts';
export type { ShardProgress } from './fetched.ts';
export { Intake, type IntakeOptions } from './intake.ts';
export { MeshClient } from './mesh-client.ts';
export { watchOffDelays } from './off-delays.ts';
