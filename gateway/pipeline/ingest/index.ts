export { Intake, type IntakeOptions, keyOf, noteRecord } from './intake.ts';
export { MeshClient } from './mesh-client.ts';
