import type { FaultProfile } from '../world/faults/index.ts';

/** The conditions of one simulated run. */
export interface MembershipScenario {
  gateways: number;
  /** Fraction of messages lost. */
  loss: number;
  /** Site-wide rate of pauses. Each stops one gateway for pauseMs. */
  pausesPerS: number;
  pauseMs: { min: number; max: number };
  /** Number of gateways that stall half of the time, for about stallMs at once. */
  stalling: number;
  stallMs: number;
  /** Number of gateways whose messages take slowMs longer each way, as on an overloaded machine. */
  slow: number;
  slowMs: number;
  /** Site-wide limit on suspicions of live gateways. */
  suspicionsPerMinMax: number;
  /** One gateway dies at killAtMs and restarts after restartMs. */
  killAtMs: number | undefined;
  restartMs: number | undefined;
  /** Whether the others see connections to the dead gateway refused. */
  isRefused: boolean;
  /** Splits the site into two halves. */
  partition: { atMs: number; forMs: number } | undefined;
  faults: FaultProfile;
  endMs: number;
  /** When all faults have ended. The gateways must converge soon after. */
  healedMs: number | undefined;
  /** Deadline for all gateways to detect a death. */
  knownMsMax: number;
  /** Whether false deaths are allowed, because the faults are indistinguishable from a crash. */
  mayBeWrong: boolean;
}

export const SCENARIOS = [
  'dead',
  'lossy',
  'small',
  'refused',
  'restart',
  'partition',
  'stalling',
  'slow',
  'faults',
] as const;
export type ScenarioName = (typeof SCENARIOS)[number];

const BASE: MembershipScenario = {
  gateways: 100,
  loss: 0,
  pausesPerS: 0,
  pauseMs: { min: 50, max: 1_000 },
  stalling: 0,
  stallMs: 0,
  slow: 0,
  slowMs: 0,
  suspicionsPerMinMax: Number.POSITIVE_INFINITY,
  killAtMs: undefined,
  restartMs: undefined,
  isRefused: false,
  partition: undefined,
  faults: 'calm',
  endMs: 30_000,
  healedMs: undefined,
  knownMsMax: Number.POSITIVE_INFINITY,
  mayBeWrong: false,
};

export function scenarioOf(name: ScenarioName): MembershipScenario {
  switch (name) {
    case 'dead':
      return { ...BASE, killAtMs: 3_000, endMs: 10_000, knownMsMax: 6_000 };
    case 'lossy':
      return { ...BASE, loss: 0.2, pausesPerS: 1 };
    case 'small':
      return { ...BASE, gateways: 3, killAtMs: 5_000, endMs: 10_000, knownMsMax: 2_000 };
    case 'refused':
      return { ...BASE, gateways: 3, killAtMs: 5_000, isRefused: true, endMs: 10_000, knownMsMax: 1_000 };
    case 'restart':
      return { ...BASE, gateways: 10, killAtMs: 5_000, restartMs: 1_500, endMs: 20_000, healedMs: 6_500 };
    case 'partition':
      return {
        ...BASE,
        gateways: 12,
        partition: { atMs: 5_000, forMs: 20_000 },
        endMs: 40_000,
        healedMs: 25_000,
        mayBeWrong: true,
      };
    case 'stalling':
      return { ...BASE, gateways: 16, stalling: 4, stallMs: 600, endMs: 60_000 };
    case 'slow':
      return { ...BASE, gateways: 16, slow: 2, slowMs: 200, suspicionsPerMinMax: 300 };
    case 'faults':
      return { ...BASE, gateways: 5, faults: 'everything', endMs: 60_000, healedMs: 40_000, mayBeWrong: true };
  }
}
