export { DeviceMatcher, type Subject } from './device-matcher.ts';
export { clip, type Occurrence, RejectionLog } from './rejection-log.ts';
export { type Trace, Traces } from './traces.ts';
