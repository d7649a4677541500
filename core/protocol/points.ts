import type { NormalReading } from './payload/types.ts';
import type { MetricValue, Reading, TimeQuality } from './reading.ts';
import { shardOf } from './shards/shards.ts';
import { isProbe } from './topics.ts';

/**
 * The store's schema, shared by gateways and dashboards.
 *
 *     reading,site=home,device=sim-001 temperature=21.5,humidity=40.2,seq=17i,boot="k3f9",tq="sync" 1763800000000000017
 *
 * Booleans become 0 and 1, and strings go in separate fields (`name_text`): a field's type is permanent, so one device's string
 * must not block another's numbers. `unavailable_text` lists the metrics whose sensors were unavailable.
 *
 * A point is identified by series and timestamp. The sub-millisecond digits hold the sequence number, so readings in the same
 * millisecond differ and rewriting one is idempotent.
 */
export const MEASUREMENTS = {
  reading: 'reading',
  broker: 'broker_health',
  gateway: 'gateway_health',
  gap: 'gap',
  /** Messages dropped between brokers. */
  linkGap: 'link_gap',
  /** Firings and recoveries of alert rules. */
  alert: 'alert',
  /** The long-term archive of alert events and acknowledgements, for the devices' monthly reports. */
  alertLog: 'lattice_alert_log',
  /** Devices' labels and locations, for Grafana. */
  label: 'device_label',
  /** Each sensor's label, unit and quantity, for Grafana. */
  sensors: 'lattice_sensors',
  /** Each counter's consumption by quarter hour, for Grafana. */
  consumption: 'lattice_consumption',
  /**
   * What each counter's consumption was computed from, by day. The embedded store holds the differences between readings, corrected for
   * resets and glitches. Other stores hold a checksum of the readings and settings, to detect the days that need recomputing.
   */
  consumptionInput: 'lattice_consumption_input',
  /**
   * Marks the readings that were deleted on purpose. Also marks readings that arrived after a deletion was requested, so that the deletion
   * spares them if it is still running.
   */
  deletion: 'deletion',
  /** Probe readings, kept separate from the fleet's. */
  probe: 'probe',
} as const;

/** The measurements that the embedded store computes when they are read. */
export const VIEWS = { value: 'lattice_value', usage: 'lattice_usage', state: 'lattice_state' } as const;
export const isView = (name: unknown): name is (typeof VIEWS)[keyof typeof VIEWS] =>
  Object.values<unknown>(VIEWS).includes(name);

/** Whether a measurement is computed for each store from that store's readings, and so must not be copied between stores. */
export const isDerived = (measurement: string): boolean =>
  measurement === MEASUREMENTS.consumption ||
  measurement === MEASUREMENTS.consumptionInput ||
  measurement === MEASUREMENTS.sensors;

export interface Point {
  measurement: string;
  tags: Record<string, string>;
  /** Integer fields are bigint. */
  fields: Record<string, MetricValue | bigint>;
  timeNs: bigint;
}

export interface StampedReading {
  site: string;
  device: string;
  boot: string | undefined;
  seq: number | undefined;
  tsMs: number;
  timeQuality: TimeQuality;
  /**
   * For a reading without its own timestamp: a sub-millisecond offset in ns (0 to 999,999) from the message's id, to keep points
   * distinct.
   */
  tieBreak?: number | undefined;
  /** Set if the reading has no usable sequence number, so that it is counted only by its position in the broker's journal. */
  isPlain?: true | undefined;
  /** The message's shard, if it differs from the device's. */
  shard?: number | undefined;
  /**
   * Set if a history edit (a deletion, rename or merge) may apply to this reading. `after` is the id of the newest edit at the time the
   * reading arrived, so only later edits apply. `device` is the device's name at that time.
   */
  receipt?:
    | {
        after: string;
        device: string;
        /**
         * The receive time of a backfilled reading, if the gateway was cut off from its peers, so that `after` may be outdated. Deletions
         * made before this time must keep the reading.
         */
        receivedMs?: number | undefined;
      }
    | undefined;
  metrics: Record<string, MetricValue>;
}

const NS_PER_MS = 1_000_000;

/** Starts the key of a string that is stored beside the number parsed from it. No metric name contains it. */
const TEXT_MARK = '"';

/** A reading's metrics, plus its error values, original strings and unavailable list, for the store. */
export function storedMetrics({
  metrics,
  unavailable,
  texts,
  raws,
}: Pick<NormalReading, 'metrics' | 'unavailable' | 'texts' | 'raws'>): Reading['metrics'] {
  if (unavailable === undefined && texts === undefined) return metrics;
  const stored = { ...metrics };
  for (const [name, raw] of Object.entries(raws ?? {})) stored[rawFieldOf(name)] = raw;
  for (const [name, text] of Object.entries(texts ?? {})) stored[TEXT_MARK + name] = text;
  if (unavailable !== undefined)
    stored[Object.hasOwn(metrics, 'unavailable') ? `${TEXT_MARK}unavailable` : 'unavailable'] = unavailable.join(' ');
  return stored;
}

export function textField(name: string): string {
  return `${name.startsWith(TEXT_MARK) ? name.slice(1) : name}_text`;
}

const RAW_SUFFIX = '~raw';

/** The stored field with a metric's value before calibration and the range check. Decoders never give a metric such a name. */
export function rawFieldOf(metric: string): string {
  return metric + RAW_SUFFIX;
}

export function isRawField(name: string): boolean {
  return name.endsWith(RAW_SUFFIX);
}

/** The shard whose owner ingests and accounts for a reading. */
export function shardOfReading({ site, device, shard }: Pick<StampedReading, 'site' | 'device' | 'shard'>): number {
  return shard ?? shardOf(site, device);
}

/** Computes a reading's point lazily, since the line protocol writer needs only the reading. */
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

  /** The timestamp's sub-millisecond part, in ns. */
  get tieBreak(): number {
    return (this.reading.tieBreak ?? this.reading.seq ?? 0) % NS_PER_MS;
  }
}
