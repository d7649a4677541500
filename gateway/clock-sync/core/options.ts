import {
  SLEW_DEFAULTS,
  type SlewOptions,
  TRACKER_DEFAULTS,
  type TrackerOptions,
} from '../../../core/clock-sync/mesh-time/index.ts';
import { PLAUSIBLE_SINCE_MS } from '../../../core/time/index.ts';
import type { AverageName } from './average.ts';

export interface ClockNodeOptions {
  /** Name of this gateway. */
  name: string;
  /** Boot id of this process. Monotonic clocks of different boots are not comparable. */
  boot: string;
  /** Interval between the master's rounds. */
  roundMs: number;
  /** Probes per member and round, sent in a quick burst so that the code and CPU are warm. */
  probesPerRound: number;
  probeSpacingMs: number;
  average: AverageName;
  gammaMs: number;
  /** Members whose clocks define the `median`. */
  trusted: readonly string[];
  /** Greater uncertainty raises an alarm. */
  uncertaintyMsMax: number;
  /** A system clock that shows an earlier time has no vote. */
  plausibleSinceMs: number;
  slew: SlewOptions;
  tracker: TrackerOptions;
}

export const CLOCK_NODE_DEFAULTS: Omit<ClockNodeOptions, 'name' | 'boot'> = {
  roundMs: 1_000,
  probesPerRound: 16,
  probeSpacingMs: 2,
  average: 'cluster',
  gammaMs: 20,
  trusted: [],
  uncertaintyMsMax: 50,
  plausibleSinceMs: PLAUSIBLE_SINCE_MS,
  slew: SLEW_DEFAULTS,
  tracker: TRACKER_DEFAULTS,
};

/** References are polled rarely. Samples are kept for six minutes, during which a crystal may warm up and drift. */
export const REFERENCE_TRACKER = { slotMs: 16_000, slots: 24, wanderPpm: 2 };
/** The clock enters holdover when the external reference has been silent this long. */
export const REFERENCE_STALE_MS = 300_000;
/** A member counts as offline after this many rounds without a measurement. */
export const STALE_ROUNDS = 10;
/** Uncertainty of the measured length of a suspend. */
export const SLEEP_UNCERTAINTY_MS = 50;
/** Fraction of a round spent collecting responses. */
export const COLLECT_SHARE = 0.5;
/** The first master waits this many rounds for the clocks of all members. */
export const COLD_ROUNDS = 3;
/**
 * Without an external reference, the members' average pulls mesh time at most this fast. A disconnected member must allow for
 * this drift.
 */
export const PULL_PPM_MAX = 10;
/** The drift to allow for before the rate has settled: the difference between two crystals. */
export const UNSETTLED_PPM = 200;
/** Limits how fast a settled rate changes, so that a member in holdover can bound its error. */
export const RATE_WANDER_PPM_PER_S = 0.002;
/** A member's rate enters the average once its uncertainty is within this. */
export const RATE_KNOWN_PPM = 5;
/** A member is sent its measured rate once the uncertainty is within this, or after RATE_SLOTS_MIN slots of measurement. */
export const RATE_UNKNOWN_PPM = 50;
export const RATE_SLOTS_MIN = 16;
/** A clock further than this from its master or reference is stepped: slewing one second takes half an hour. */
export const SLEWED_MS_MAX = 1_000;
/** The system clocks must outvote mesh time in this many consecutive rounds. */
export const OUTVOTED_ROUNDS = 3;
/** After a step, the reference is ignored for this many rounds, so that all members receive the new time first. */
export const SET_ROUNDS = 3;
/** The rate is settled after this many rounds in which a majority's rates were known. */
export const SETTLED_ROUNDS = 30;
/** Fraction of the offset from the reference that is corrected per round. References are noisier than mesh time. */
export const REFERENCE_GAIN = 0.1;
