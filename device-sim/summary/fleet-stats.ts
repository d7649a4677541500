import type { ArrivalCheck } from './arrival-check.ts';
import { type Counted, type CountsSnapshot, ReadingCounts, type ReadingSummary } from './reading-counts.ts';

interface PhaseSummary extends ReadingSummary {
  name: string;
}

export interface Summary extends ReadingSummary {
  seed: string | number;
  devices: number;
  connected: number;
  /** Devices that sleep, and whose last wake succeeded. Absent if there are none. */
  asleep?: number;
  reconnects: number;
  durationS: number;
  /** Average over the whole run. */
  ratePerS: number;
  /** Readings count toward the phase in which they were produced. */
  phases: PhaseSummary[];
}

const CONNECTIONS = ['connected', 'asleep', 'connects', 'reconnects'] as const;

export interface StatsSnapshot extends Record<(typeof CONNECTIONS)[number], number> {
  isChecked: boolean;
  total: CountsSnapshot;
  phases: { name: string; counts: CountsSnapshot }[];
}

export class FleetStats {
  readonly total = new ReadingCounts();
  readonly #phases: { name: string; counts: ReadingCounts }[] = [];
  /** Undefined without a subscriber. */
  arrivals: ArrivalCheck | undefined;
  /** For merged counts: whether every process checked arrivals. */
  #isChecked = false;
  /** The counters for readings produced now. */
  now: Counted = [this.total];
  connected = 0;
  asleep = 0;
  /** Total connections by all devices. */
  connects = 0;
  reconnects = 0;

  static merged(snapshots: readonly StatsSnapshot[]): FleetStats {
    const stats = new FleetStats();
    stats.#isChecked = snapshots.length > 0 && snapshots.every(({ isChecked }) => isChecked);
    for (const snapshot of snapshots) {
      for (const name of CONNECTIONS) stats[name] += snapshot[name];
      stats.total.add(snapshot.total);
      snapshot.phases.forEach(({ name, counts }, index) => {
        if (stats.#phases[index] === undefined) stats.enterPhase(name);
        stats.#phases[index]?.counts.add(counts);
      });
    }
    return stats;
  }

  snapshot(): StatsSnapshot {
    const { connected, asleep, connects, reconnects } = this;
    const phases = this.#phases.map(({ name, counts }) => ({ name, counts: counts.snapshot() }));
    const isChecked = this.arrivals !== undefined;
    return { connected, asleep, connects, reconnects, isChecked, total: this.total.snapshot(), phases };
  }

  enterPhase(name: string): void {
    const counts = new ReadingCounts();
    this.#phases.push({ name, counts });
    this.now = [this.total, counts];
  }

  summarise(run: { seed: string | number; devices: number; elapsedMs: number }): Summary {
    const durationS = run.elapsedMs / 1_000;
    const isChecked = this.#isChecked || this.arrivals !== undefined;
    return {
      seed: run.seed,
      devices: run.devices,
      connected: this.connected,
      ...(this.asleep > 0 && { asleep: this.asleep }),
      reconnects: this.reconnects,
      ...this.total.summarise(isChecked),
      durationS,
      ratePerS: durationS > 0 ? this.total.sent / durationS : 0,
      phases: this.#phases.map(({ name, counts }) => ({ name, ...counts.summarise(isChecked) })),
    };
  }
}
