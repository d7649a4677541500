export { noteRecord } from './appender.ts';
export { keyOf } from './classifier.ts';
export { CrashGuard } from './crash-guard.ts';
export type { Arrival, DecodedMessage, IntakeObserver, Refusal } from './decoder-types.ts';
export type { ShardProgress } from './fetched.ts';
export { Intake, type IntakeOptions } from './intake.ts';
export { MeshClient } from './mesh-client.ts';
export { CLAIMS, type ClaimEvidence, NameClaims } from './name-claims.ts';
export { watchOffDelays } from './off-delays.ts';
