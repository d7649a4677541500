export { ntpReferenceSchema, referenceSchema } from './config.ts';
export { referenceOf } from './create.ts';
export { NtpReference, type NtpReferenceOptions } from './ntp-reference.ts';
export { SystemReference } from './system-reference.ts';
export type { ReferenceSample, ServerState, TimeReference } from './types.ts';
