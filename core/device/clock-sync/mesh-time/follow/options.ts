import { TRACKER_DEFAULTS, type TrackerOptions } from '../line-tracker.ts';
import { SLEW_DEFAULTS, type SlewOptions } from '../slewed-clock.ts';

export interface FollowerOptions {
  /** Server names in order of preference; the transport interprets them. */
  servers: readonly string[];
  /** Requests in the first round after a start or a `reachable` event. */
  asksAtStart: number;
  /** Requests in each later round; the fastest responses count. */
  asksPerRound: number;
  /** Requests in a round once successful rounds have reached the longest interval. Default: `asksPerRound`. */
  asksWhenStable?: number;
  /** The delay between requests in a round. */
  spacingMs: number;
  /** How long to wait for responses after a round's last request. */
  answerTimeoutMs: number;
  /** The interval between rounds doubles from the minimum to the maximum while rounds succeed. */
  intervalMsMin: number;
  intervalMsMax: number;
  /** The longest interval while no server responds. */
  silentIntervalMsMax: number;
  /** Random fraction (0 to 1) added to or taken from each interval, so that a fleet does not poll in step. */
  jitter: number;
  /** A larger offset is stepped instead of slewed: mesh time stepped, or the machine slept. */
  stepMsMin: number;
  slew: SlewOptions;
  tracker: TrackerOptions;
}

export const FOLLOWER_DEFAULTS: Omit<FollowerOptions, 'servers'> = {
  asksAtStart: 8,
  asksPerRound: 4,
  spacingMs: 100,
  answerTimeoutMs: 2_000,
  intervalMsMin: 2_000,
  intervalMsMax: 64_000,
  silentIntervalMsMax: 16_000,
  jitter: 0.2,
  stepMsMin: 1_000,
  slew: SLEW_DEFAULTS,
  // The window is half an hour at the longest interval. A device's cheap crystal drifts more with temperature than a gateway's.
  tracker: { ...TRACKER_DEFAULTS, slotMs: 4_000, slots: 32, wanderPpm: 1 },
};

/** How fast a device's clock frequency may drift between samples. */
export const DEVICE_WANDER_PPM_PER_S = 0.01;
