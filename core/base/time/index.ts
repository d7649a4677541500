export { BACKOFF, type BackoffBounds, backoffMs } from './backoff.ts';
export {
  aborted,
  type Clock,
  COARSE_GRID_MS,
  delay,
  repeat,
  repeatAligned,
  type Timer,
  untilDone,
  waitAtMost,
} from './clock.ts';
export { parseDuration } from './duration.ts';
export { decodeHlc, encodeHlc, HLC_AHEAD_MS_MAX, HLC_BYTES, HLC_COUNTS, Hlc } from './hlc.ts';
export { HlcClock, type HlcPutBack, type HlcRefusal } from './hlc-clock.ts';
export { OnDemandTimer } from './on-demand-timer.ts';
export { bucketStart, inBuckets, minus, newest, type Span, union, without } from './spans.ts';
export { systemClock } from './system.ts';
export {
  type ClockStep,
  DISAGREEMENT_MS,
  PLAUSIBLE_SINCE_MS,
  STEP_CAUSES,
  type StepCause,
  StepLog,
  type TimeDoubt,
  type TimeTrust,
} from './trust.ts';
export { DAY_MS, HOUR_MS, MINUTE_MS } from './units.ts';
export { VirtualClock } from './virtual.ts';
