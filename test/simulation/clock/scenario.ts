import type { Random } from '../../../core/base/random/index.ts';
import type { FaultProfile } from '../world/faults/index.ts';
import type { Delay } from '../world/network.ts';

/** The conditions of one simulated run. */
export interface ClockScenario {
  name: ScenarioName;
  gateways: number;
  delay: Delay;
  /** Fraction of messages lost. */
  loss: number;
  /** Gateways that report wrong times, by process id. */
  liars: readonly { process: number; kind: 'tenSeconds' | 'drifting' }[];
  /** Extra delay in one direction between two gateways. */
  asymmetryMs: number;
  /** Interval at which the leader is killed. It restarts after restartMs. */
  killEveryMs: number | undefined;
  restartMs: number;
  /** Accuracy of the gateways' external references, if they have any. */
  referenceMs: number | undefined;
  /** When the references become unavailable, or undefined for never. */
  referenceEndMs: number | undefined;
  /** The machines boot with wrong system clocks; see system-steps.ts. */
  hasWrongClocks: boolean;
  faults: FaultProfile;
  endMs: number;
  /** Spreads are measured from this time on. */
  settledMs: number;
  /** Target for the p99 spread between honest gateways, over all seeds. */
  spreadGoalMs: number | undefined;
}

export const SCENARIOS = [
  'lan',
  'lossy',
  'wifi',
  'liars',
  'asymmetric',
  'masterKilled',
  'reference',
  'faults',
  'systemSteps',
] as const;
export type ScenarioName = (typeof SCENARIOS)[number];

const WIRED: Delay = { minMs: 0.1, meanMs: 0.2, tailRate: 0, tailMs: 0 };
const WIFI: Delay = { minMs: 2, meanMs: 7, tailRate: 0, tailMs: 0 };

const BASE: Omit<ClockScenario, 'name'> = {
  gateways: 5,
  delay: WIRED,
  loss: 0,
  liars: [],
  asymmetryMs: 0,
  killEveryMs: undefined,
  restartMs: 3_000,
  referenceMs: undefined,
  referenceEndMs: undefined,
  hasWrongClocks: false,
  faults: 'calm',
  endMs: 260_000,
  settledMs: 210_000,
  spreadGoalMs: undefined,
};

export function scenarioOf(name: ScenarioName, random: Random): ClockScenario {
  switch (name) {
    case 'lan':
      return { ...BASE, name, spreadGoalMs: 0.1 };
    case 'lossy':
      return { ...BASE, name, loss: 0.33, spreadGoalMs: 0.15 };
    case 'wifi':
      return { ...BASE, name, delay: WIFI, spreadGoalMs: 2.5 };
    case 'liars': {
      // Any two of the seven gateways report wrong times, except the first leader: the protocol cannot tolerate a faulty leader.
      const first = 2 + random.below(6);
      const second = 2 + ((first - 2 + 1 + random.below(5)) % 6);
      const liars = [
        { process: first, kind: 'tenSeconds' as const },
        { process: second, kind: 'drifting' as const },
      ];
      return { ...BASE, name, gateways: 7, liars, spreadGoalMs: 0.1 };
    }
    case 'asymmetric':
      return { ...BASE, name, asymmetryMs: 4, spreadGoalMs: 2.2 };
    case 'masterKilled':
      return { ...BASE, name, killEveryMs: 10_000, spreadGoalMs: 0.5 };
    case 'reference':
      return { ...BASE, name, referenceMs: 5, referenceEndMs: random.next() < 0.5 ? 150_000 : undefined };
    case 'systemSteps': {
      const killEveryMs = random.next() < 0.5 ? 25_000 : undefined;
      const gateways = random.next() < 0.7 ? 3 : 5;
      return { ...BASE, name, gateways, hasWrongClocks: true, killEveryMs, spreadGoalMs: 0.5 };
    }
    case 'faults':
      return { ...BASE, name, faults: 'everything', referenceMs: random.next() < 0.3 ? 5 : undefined };
  }
}
