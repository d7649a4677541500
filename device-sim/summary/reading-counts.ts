import { Latencies, type Percentiles } from './latencies.ts';

/** Invariant: sent = acknowledged + unconfirmed + outstanding + dropped. */
export interface ReadingSummary {
  /** Readings produced, whether or not published yet. */
  sent: number;
  /** QoS 1 readings with a PUBACK. */
  acknowledged: number;
  /** QoS 0 readings written. */
  unconfirmed: number;
  outstanding: number;
  /** Dropped from a full queue, and declared in gap records. */
  dropped: number;
  /** From a reading's first publish to its PUBACK, including reconnects. */
  latencyMs: Percentiles;
  /** Absent without a checking subscriber. */
  received?: ReceivedSummary;
}

interface ReceivedSummary {
  /** Excludes duplicates. */
  readings: number;
  /** Acknowledged, or written at QoS 0, and not received yet. */
  lost: number;
  /** QoS 1 allows duplicates after a lost connection. */
  duplicated: number;
  /** Arrived after a later reading of the same device. */
  reordered: number;
  /** From production to arrival. */
  latencyMs: Percentiles;
}

const COUNTS = [
  'sent',
  'acknowledged',
  'unconfirmed',
  'dropped',
  'received',
  'lost',
  'duplicated',
  'reordered',
] as const;

/** Serializable counts, for merging across processes. */
export type CountsSnapshot = Record<(typeof COUNTS)[number], number> & {
  acknowledgement: string;
  arrival: string;
};

export class ReadingCounts {
  readonly acknowledgement = new Latencies();
  readonly arrival = new Latencies();
  sent = 0;
  acknowledged = 0;
  unconfirmed = 0;
  dropped = 0;
  received = 0;
  lost = 0;
  duplicated = 0;
  reordered = 0;

  get outstanding(): number {
    return this.sent - this.acknowledged - this.unconfirmed - this.dropped;
  }

  snapshot(): CountsSnapshot {
    const counts = Object.fromEntries(COUNTS.map((name) => [name, this[name]])) as Record<
      (typeof COUNTS)[number],
      number
    >;
    return { ...counts, acknowledgement: this.acknowledgement.encode(), arrival: this.arrival.encode() };
  }

  add(snapshot: CountsSnapshot): void {
    for (const name of COUNTS) this[name] += snapshot[name];
    this.acknowledgement.add(snapshot.acknowledgement);
    this.arrival.add(snapshot.arrival);
  }

  summarise(isChecked: boolean): ReadingSummary {
    const { sent, acknowledged, unconfirmed, outstanding, dropped } = this;
    const summary = { sent, acknowledged, unconfirmed, outstanding, dropped };
    const latencyMs = this.acknowledgement.percentiles();
    if (!isChecked) return { ...summary, latencyMs };
    const { received: readings, lost, duplicated, reordered } = this;
    const received = { readings, lost, duplicated, reordered, latencyMs: this.arrival.percentiles() };
    return { ...summary, latencyMs, received };
  }
}

/** The counters that a reading updates: the run's total and its phase's. */
export type Counted = readonly ReadingCounts[];
