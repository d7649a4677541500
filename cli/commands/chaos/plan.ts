import { seededRandom } from '../../../core/base/random/index.ts';
import { HOUR_MS } from '../../../core/base/time/units.ts';

export type Ack = 'local' | 'replicated';

/** Replication takes three, because one of two may carry on alone, so that its loss is never known to be harmless. */
export const brokersOf = (ack?: Ack): string[] => [
  'broker-1',
  'broker-2',
  ...(ack === 'replicated' ? ['broker-3'] : []),
];
export const GATEWAYS = ['gateway-1', 'gateway-2', 'gateway-3'];
export const processesOf = (ack?: Ack): string[] => [...brokersOf(ack), ...GATEWAYS, 'store'];

const PAUSE_MS_MAX = 2_500;
/** Freeze durations range from a stall that goes unnoticed to one that causes a failover. */
const FREEZE_MS = { min: 1_000, max: 8_000 };

const CLOCK_OFFSETS_MS = [-365 * 24 * HOUR_MS, -3 * HOUR_MS, 3 * HOUR_MS, 365 * 24 * HOUR_MS];
/** How long a clock stays wrong: longer than a site takes to adopt a clock correction. */
const WRONG_CLOCK_MS = 8_000;

export type Fault = { target: string; pauseMs: number } & (
  | { kind: 'kill' | 'wipe' }
  | { kind: 'freeze'; durationMs: number }
  | { kind: 'clock'; offsetMs: number; durationMs: number }
  /** `seed` selects the file and the bit. */
  | { kind: 'damage'; seed: string }
);

export interface PlanOptions {
  seed: string;
  faults: number;
  ack?: Ack;
  /** Every Nth fault deletes a data folder, of a broker and a gateway in turn; 0 for none. */
  wipeEvery: number;
  /** Every Nth fault, unless it is a wipe, suspends a process; 0 for none. */
  freezeEvery: number;
  /** Every Nth fault, unless it is one of the above, flips a bit in a file of a process and kills it; 0 for none. */
  damageEvery: number;
  /** Every Nth fault, unless it is one of the above, steps the system clock of a process, and back again; 0 for none. */
  clockEvery: number;
}

/** The same options give the same plan. */
export function planFaults(options: PlanOptions): Fault[] {
  const { seed, faults, ack, wipeEvery, freezeEvery, damageEvery, clockEvery } = options;
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  return Array.from({ length: faults }, (_, index): Fault => {
    const isDue = (every: number): boolean => every > 0 && (index + 1) % every === 0;
    const pauseMs = random.below(PAUSE_MS_MAX);
    if (isDue(wipeEvery))
      return { kind: 'wipe', pauseMs, target: pick(isDue(2 * wipeEvery) ? GATEWAYS : brokersOf(ack)) };
    const target = pick(processesOf(ack));
    if (isDue(freezeEvery)) {
      return {
        kind: 'freeze',
        pauseMs,
        target,
        durationMs: FREEZE_MS.min + random.below(FREEZE_MS.max - FREEZE_MS.min),
      };
    }
    if (isDue(damageEvery)) return { kind: 'damage', pauseMs, target, seed: `${seed}/${index}` };
    if (!isDue(clockEvery)) return { kind: 'kill', pauseMs, target };
    return { kind: 'clock', pauseMs, target, offsetMs: pick(CLOCK_OFFSETS_MS), durationMs: WRONG_CLOCK_MS };
  });
}
