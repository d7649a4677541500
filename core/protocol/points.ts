import type { NormalReading } from './payload/types.ts';
import type { MetricValue, Reading, TimeQuality } from './reading.ts';
import { shardOf } from './shards.ts';
import { isProbe } from './topics.ts';

/**
 * How readings look in a time-series store, so that dashboards and gateways agree without importing each other.
 *
 *     reading,site=home,device=sim-001 temperature=21.5,humidity=40.2,seq=17i,boot="k3f9",tq="sync" 1763800000000000017
 *
 * Booleans become 0 and 1, and texts fields of their own (`name_text`): a store gives a field one type for ever, so one
 * device's text must not keep the numbers of another's out. `unavailable_text` names the metrics whose sensors were unavailable.
 *
 * The identity of a point is series plus time stamp. The stamp is the device's millisecond with the sequence number in
 * the digits below it, so that two readings of one millisecond differ and a second write of one changes nothing.
 */
export const MEASUREMENTS = {
  reading: 'reading',
  broker: 'broker_health',
  gateway: 'gateway_health',
  gap: 'gap',
  /** What brokers gave up for each other. */
  linkGap: 'link_gap',
  /** Firings and recoveries of alert rules. */
  alert: 'alert',
  /** Readings of probes, apart from those of the fleet. */
  probe: 'probe',
} as const;

export interface Point {
  measurement: string;
  tags: Record<string, string>;
  /** Whole numbers that must stay whole are given as bigint. */
  fields: Record<string, MetricValue | bigint>;
  /** Nanoseconds since 1970. */
  timeNs: bigint;
}

export interface StampedReading {
  site: string;
  device: string;
  boot: string | undefined;
  seq: number | undefined;
  tsMs: number;
  timeQuality: TimeQuality;
  /** The sub-millisecond digits of a reading without its own timestamp, 0 to 999,999, from the message's identity. */
  tieBreak?: number | undefined;
  /** Counted by the feed's cursors alone, since it has no usable sequence number. */
  isPlain?: true | undefined;
  /** The shard of its message, where that differs from its device's. */
  shard?: number | undefined;
  metrics: Record<string, MetricValue>;
}

const NS_PER_MS = 1_000_000;

/** Starts the key of a string that is stored beside the number parsed from it. No metric name contains it. */
const TEXT_MARK = '"';

/** The metrics of a reading as they are kept for the store. */
export function storedMetrics({
  metrics,
  unavailable,
  texts,
}: Pick<NormalReading, 'metrics' | 'unavailable' | 'texts'>): Reading['metrics'] {
  if (unavailable === undefined && texts === undefined) return metrics;
  const stored = { ...metrics };
  for (const [name, text] of Object.entries(texts ?? {})) stored[TEXT_MARK + name] = text;
  if (unavailable !== undefined)
    stored[Object.hasOwn(metrics, 'unavailable') ? `${TEXT_MARK}unavailable` : 'unavailable'] = unavailable.join(' ');
  return stored;
}

/** The field that stores a string of `storedMetrics`. */
export function textField(name: string): string {
  return `${name.startsWith(TEXT_MARK) ? name.slice(1) : name}_text`;
}

/** The shard whose owner ingests and accounts for a reading. */
export function shardOfReading({ site, device, shard }: Pick<StampedReading, 'site' | 'device' | 'shard'>): number {
  return shard ?? shardOf(site, device);
}

/** The point of a reading, made when it is looked at: a store that is written to as text only needs the reading. */
export class ReadingPoint implements Point {
  readonly reading: StampedReading;

  constructor(reading: StampedReading) {
    this.reading = reading;
  }

  get measurement(): string {
    return isProbe(this.reading.device) ? MEASUREMENTS.probe : MEASUREMENTS.reading;
  }

  get tags(): Point['tags'] {
    return { device: this.reading.device, site: this.reading.site };
  }

  get fields(): Point['fields'] {
    const { metrics, seq, boot, timeQuality } = this.reading;
    const fields: Point['fields'] = {};
    for (const name of Object.keys(metrics)) {
      const value = metrics[name];
      if (typeof value === 'string') fields[textField(name)] = value;
      else fields[name] = Number(value);
    }
    if (seq !== undefined) fields['seq'] = BigInt(seq);
    if (boot !== undefined) fields['boot'] = boot;
    fields['tq'] = timeQuality;
    return fields;
  }

  get timeNs(): bigint {
    return BigInt(this.reading.tsMs) * BigInt(NS_PER_MS) + BigInt(this.tieBreak);
  }

  /** What the stamp has below the millisecond, in ns. */
  get tieBreak(): number {
    return (this.reading.tieBreak ?? this.reading.seq ?? 0) % NS_PER_MS;
  }
}
