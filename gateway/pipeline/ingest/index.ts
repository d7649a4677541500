export { keyOf } from './classifier.ts';
export type { Arrival, DecodedMessage, IntakeObserver, Refusal } from './decoder.ts';
export { Intake, type IntakeOptions, noteRecord } from './intake.ts';
export { MeshClient } from './mesh-client.ts';
