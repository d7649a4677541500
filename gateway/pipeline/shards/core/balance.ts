import type { LoadReport } from './report.ts';

/*
 * Weights follow the load, slowly: a gateway gives weight away only after it had too much to do at several looks in a row
 * while another had room, a tenth at a time, and gets it back in half as large steps after a longer calm. In between nothing
 * moves, since every change moves shards. The factor never leaves [0.2, 1].
 *
 * A gateway that has too much to do with what it got back would give and take for ever. So each time that this happens it has
 * to be calm for twice as long before it gets more, and with its whole weight back for as long before that is forgotten.
 */
export const FACTOR_MIN = 0.2;
const STEP_DOWN = 0.1;
const STEP_UP = 0.05;
/** Looks in a row. */
const BUSY_LOOKS = 3;
const CALM_LOOKS = 6;
/** By so much at most the calm before a step up grows; with a look every 10 s that is 64 minutes. */
const BACKOFF_MAX = 64;

/** Busy from the first bound on, calm below the second; what lies between is neither. */
const LOOP_LAG_MS = { busy: 200, calm: 50 };
const BUFFER_SHARE = { busy: 0.5, calm: 0.2 };
/** Readings per second by those of the mean gateway; below `least` a second nobody is busy by it. */
const RATE_SHARE = { busy: 2, calm: 1.25, least: 500 };

/** How a gateway looked lately, and by what its weight is multiplied. */
export interface Balance {
  factor: number;
  busyLooks: number;
  calmLooks: number;
  /** How many times the usual calm it needs before it gets weight back. */
  backoff: number;
  /** The last step was up: if it is too busy now, that was too much. */
  isTrying: boolean;
}

export const NEW_BALANCE: Balance = { factor: 1, busyLooks: 0, calmLooks: 0, backoff: 1, isTrying: false };

export type LoadState = 'busy' | 'calm' | 'between';

/** `meanPerS`: readings per second of the mean gateway. */
export function loadState(load: LoadReport, meanPerS: number): LoadState {
  const bufferShare = load.bufferBytes / load.bufferBytesMax;
  const rateShare = load.readingsPerS < RATE_SHARE.least || meanPerS <= 0 ? 0 : load.readingsPerS / meanPerS;
  // A high rate that the gateway keeps up with is no reason to move shards.
  const isHot = rateShare >= RATE_SHARE.busy && load.loopLagMs >= LOOP_LAG_MS.calm;
  if (load.loopLagMs >= LOOP_LAG_MS.busy || bufferShare >= BUFFER_SHARE.busy || isHot) {
    return 'busy';
  }
  const isCalm = load.loopLagMs < LOOP_LAG_MS.calm && bufferShare < BUFFER_SHARE.calm && rateShare < RATE_SHARE.calm;
  return isCalm ? 'calm' : 'between';
}

/** One look at all gateways that have told of their load. Those that have not keep what they had. */
export function lookAtLoads(
  before: ReadonlyMap<string, Balance>,
  loads: ReadonlyMap<string, LoadReport>,
): Map<string, Balance> {
  const meanPerS = [...loads.values()].reduce((sum, { readingsPerS }) => sum + readingsPerS, 0) / (loads.size || 1);
  const states = new Map([...loads].map(([gateway, load]) => [gateway, loadState(load, meanPerS)]));
  // When all have too much to do, as while the store is away, moving shards helps nobody.
  const hasRoom = [...states.values()].some((state) => state === 'calm');
  const after = new Map(before);
  for (const [gateway, state] of states) {
    after.set(gateway, step(before.get(gateway) ?? NEW_BALANCE, state === 'busy' && !hasRoom ? 'between' : state));
  }
  return after;
}

function step(before: Balance, state: LoadState): Balance {
  const { factor, busyLooks, calmLooks, backoff, isTrying } = before;
  const still = { ...before, busyLooks: 0, calmLooks: 0 };
  switch (state) {
    case 'busy':
      if (busyLooks + 1 < BUSY_LOOKS) return { ...still, busyLooks: busyLooks + 1 };
      return {
        ...still,
        factor: rounded(Math.max(FACTOR_MIN, factor - STEP_DOWN)),
        backoff: isTrying ? Math.min(BACKOFF_MAX, backoff * 2) : backoff,
        isTrying: false,
      };
    case 'calm':
      if (calmLooks + 1 < CALM_LOOKS * backoff) return { ...still, calmLooks: calmLooks + 1 };
      // The whole weight, and calm with it for as long: what was is over.
      if (factor === 1) return NEW_BALANCE;
      return { ...still, factor: rounded(Math.min(1, factor + STEP_UP)), isTrying: true };
    case 'between':
      return still;
  }
}

/** Sums of tenths would show up as 0.30000000000000004 in the map. */
function rounded(factor: number): number {
  return Math.round(factor * 100) / 100;
}
