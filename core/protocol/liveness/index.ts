export {
  learnedLimitMs,
  limitForGapMs,
  type Pace,
  SILENCE_MS,
  sleepMs,
  UNKNOWN_PACE,
  type ValueKind,
} from './limit.ts';
export { type Liveness, livenessOf, type SilenceLimit } from './state.ts';
