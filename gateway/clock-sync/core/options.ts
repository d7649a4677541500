import { PLAUSIBLE_SINCE_MS } from '../../../core/base/time/index.ts';
import {
  SLEW_DEFAULTS,
  type SlewOptions,
  TRACKER_DEFAULTS,
  type TrackerOptions,
} from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { AverageName } from './average.ts';

export interface ClockNodeOptions {
  /** Name of this gateway. */
  name: string;
  /** Boot id of this process. Monotonic clocks of different boots are not comparable. */
  boot: string;
  /** Interval between the master's rounds. */
  roundMs: number;
  /** While all clocks are stable, rounds are this many times further apart. */
  stableBackoff: number;
  /** Probes per member and round, sent in a quick burst so that the code and CPU are warm. */
  probesPerRound: number;
  probeSpacingMs: number;
  average: AverageName;
  gammaMs: number;
  /** The members whose clocks define the median when `average` is `median`. Empty means all members. */
  trusted: readonly string[];
  /** An alarm is raised while the uncertainty of mesh time exceeds this. */
  uncertaintyMsMax: number;
  /** A system clock that shows a time before this is evidently wrong, and is left out of the vote on mesh time. */
  plausibleSinceMs: number;
  slew: SlewOptions;
  tracker: TrackerOptions;
}

export const CLOCK_NODE_DEFAULTS: Omit<ClockNodeOptions, 'name' | 'boot'> = {
  roundMs: 1_000,
  stableBackoff: 1,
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

/**
 * Tracker settings for the rarely polled external reference. It keeps six minutes of samples, in which a crystal may warm up and
 * drift.
 */
export const REFERENCE_TRACKER = { slotMs: 16_000, slots: 24, wanderPpm: 2 };
/** The clock enters holdover when the external reference has been silent this long. */
export const REFERENCE_STALE_MS = 300_000;
/** Clocks are stable after this many consecutive rounds with every clock's uncertainty below STABLE_SHARE times `uncertaintyMsMax`. */
export const STABLE_ROUNDS = 4;
export const STABLE_SHARE = 0.04;
/** A member counts as offline after this many rounds without a measurement. */
export const STALE_ROUNDS = 10;
/** Uncertainty of the measured length of a suspend. */
export const SLEEP_UNCERTAINTY_MS = 50;
/** Fraction of a round spent collecting responses. */
export const COLLECT_SHARE = 0.5;
/**
 * A master that is establishing its initial mesh time waits this many rounds for all members' clocks; after that, a majority
 * suffices.
 */
export const COLD_ROUNDS = 3;
/** After this many sample slots, a starting gateway takes its first step however imprecise they were, as on a slow link. */
export const JOIN_SLOTS = 5;
/**
 * Without an external reference, the members' average pulls mesh time at most this fast. A disconnected member must allow for
 * this drift.
 */
export const PULL_PPM_MAX = 10;
/** Drift assumed until the rate of mesh time has stabilised: the frequency difference between two crystal oscillators. */
export const UNSETTLED_PPM = 200;
/** Limits how fast the rate of mesh time changes once it is stable, so that a member in holdover can bound its error. */
export const RATE_WANDER_PPM_PER_S = 0.002;
/** A member's clock rate counts towards the average rate once its uncertainty is at most this. */
export const RATE_KNOWN_PPM = 5;
/** The master uses a member's measured clock rate once the rate's uncertainty is at most this, or after RATE_SLOTS_MIN sample slots. */
export const RATE_UNKNOWN_PPM = 50;
export const RATE_SLOTS_MIN = 16;
/** A clock further than this from its master or reference is stepped: slewing one second takes half an hour. */
export const SLEWED_MS_MAX = 1_000;
/** Mesh time is stepped once a majority of system clocks has disagreed with it for this many consecutive rounds. */
export const OUTVOTED_ROUNDS = 3;
/** After a step, the reference is ignored for this many rounds, so that all members receive the new time first. */
export const SET_ROUNDS = 3;
/** The rate of mesh time counts as stable after this many rounds in which the clock rates of most members were known. */
export const SETTLED_ROUNDS = 30;
/** Fraction of the offset from the reference that is corrected per round. References are noisier than mesh time. */
export const REFERENCE_GAIN = 0.1;
