import { LatticeError } from '../../../core/errors/index.ts';
import {
  type CountedIssue,
  type DeviceMeta,
  deviceKey,
  isProbe,
  type MetricValue,
  type NormalReading,
  type StampedReading,
  shardOf,
} from '../../../core/protocol/index.ts';

/** What a gateway knows of a device that it owns. */
export interface DeviceEntry {
  site: string;
  device: string;
  /** undefined for a device that publishes no `availability`. */
  availability: 'online' | 'offline' | undefined;
  meta: DeviceMeta | undefined;
  /** Wall ms of the last reading's receipt. */
  lastSeenMs: number | undefined;
  /** The newest value of every metric seen; null while its sensor is unavailable. */
  metrics: Record<string, MetricValue | null>;
  /** The input decoder of a device that publishes outside its Lattice topics. */
  input?: string;
  /** Of metrics outside the metric table. */
  units?: Record<string, string>;
  /** The original names of renamed metrics. */
  labels?: Record<string, string>;
  /** Fields that were not stored as they were sent, the latest first. */
  issues?: CountedIssue[];
}

/** A mesh may be sent readings of any number of made-up devices; beyond this those silent for longest are forgotten. */
const DEVICES_MAX = 20_000;
const FORGOTTEN_AT_ONCE = 1_000;
/** Limits memory while the CRDT state, on which the lower limits of MetricBudget depend, is not writable. */
const METRICS_PER_DEVICE_MAX = 1_024;

/** The devices of a gateway, in memory; retained messages and the next readings fill it again after a restart. */
export class DeviceRegistry {
  readonly #devices = new Map<string, DeviceEntry>();
  /** The shards on which decoded devices arrive. */
  readonly #shards = new WeakMap<DeviceEntry, number>();
  readonly #onChanged: (entry: DeviceEntry) => void;

  /** onChanged is called when what Home Assistant's discovery shows of a device has changed. */
  constructor(onChanged: (entry: DeviceEntry) => void) {
    this.#onChanged = onChanged;
  }

  /** Devices of the fleet, without probes. */
  get size(): number {
    let size = 0;
    for (const { device } of this.#devices.values()) size += Number(!isProbe(device));
    return size;
  }

  entries(): Iterable<DeviceEntry> {
    return this.#devices.values();
  }

  get(site: string, device: string): DeviceEntry | undefined {
    return this.#devices.get(deviceKey(site, device));
  }

  /**
   * `unavailable` are the metrics that have no value now. Says whether it is the newest reading of its device, as one that comes `isLive` always
   * is: the clock may have been set back since the one before. Throws READING_SCHEMA when it brings more names of metrics than a device may have.
   */
  noteReading(
    reading: StampedReading,
    receivedMs: number,
    unavailable?: readonly string[],
    { isLive = false } = {},
  ): boolean {
    const entry = this.#entry(reading.site, reading.device);
    let newNames = 0;
    for (const name in reading.metrics) if (!Object.hasOwn(entry.metrics, name)) newNames++;
    if (newNames > 0 && Object.keys(entry.metrics).length + newNames > METRICS_PER_DEVICE_MAX) {
      throw new LatticeError(
        'READING_SCHEMA',
        `${entry.device} uses more than ${METRICS_PER_DEVICE_MAX} metric names.`,
      );
    }
    // What was kept by a stand-by comes in behind newer readings.
    const isNewest = isLive || receivedMs >= (entry.lastSeenMs ?? Number.NEGATIVE_INFINITY);
    if (isNewest) entry.lastSeenMs = receivedMs;
    entry.metrics = isNewest ? Object.assign(entry.metrics, reading.metrics) : { ...reading.metrics, ...entry.metrics };
    if (isNewest && unavailable !== undefined) {
      for (const name of unavailable) if (Object.hasOwn(entry.metrics, name)) entry.metrics[name] = null;
    }
    if (newNames > 0) this.#onChanged(entry);
    return isNewest;
  }

  /** Whether the device has used all of the reading's names before. */
  knowsNames(site: string, device: string, { metrics, unavailable, texts }: NormalReading): boolean {
    const known = this.get(site, device)?.metrics;
    if (known === undefined || unavailable !== undefined || texts !== undefined) return false;
    for (const name in metrics) if (!Object.hasOwn(known, name)) return false;
    return true;
  }

  noteInput(site: string, device: string, input: string, shard: number | undefined): void {
    const entry = this.#entry(site, device);
    entry.input = input;
    if (shard !== undefined) this.#shards.set(entry, shard);
  }

  /** Fills in what was known of a device before this process owned it. */
  restore({ site, device, metrics, meta, availability }: DeviceEntry): void {
    const entry = this.#entry(site, device);
    entry.metrics = { ...metrics, ...entry.metrics };
    entry.meta ??= meta;
    entry.availability ??= availability;
  }

  noteAvailability(site: string, device: string, availability: 'online' | 'offline'): void {
    const entry = this.#entry(site, device);
    const isFirst = entry.availability === undefined;
    entry.availability = availability;
    if (isFirst) this.#onChanged(entry);
  }

  noteMeta(site: string, device: string, meta: DeviceMeta): void {
    const entry = this.#entry(site, device);
    const isChanged = JSON.stringify(entry.meta) !== JSON.stringify(meta);
    entry.meta = meta;
    if (isChanged) this.#onChanged(entry);
  }

  remove(site: string, device: string): void {
    this.#devices.delete(deviceKey(site, device));
  }

  /** Forgets the devices of shards that are another gateway's now. */
  forget(shards: ReadonlySet<number>): void {
    for (const [key, entry] of this.#devices) {
      if (shards.has(this.#shards.get(entry) ?? shardOf(entry.site, entry.device))) this.#devices.delete(key);
    }
  }

  #entry(site: string, device: string): DeviceEntry {
    const key = deviceKey(site, device);
    const known = this.#devices.get(key);
    if (known !== undefined) return known;
    if (this.#devices.size >= DEVICES_MAX) this.#forgetTheSilent();
    const entry = { site, device, availability: undefined, meta: undefined, lastSeenMs: undefined, metrics: {} };
    this.#devices.set(key, entry);
    return entry;
  }

  /** Many at once: with more devices than there is room for, each reading would otherwise look for the next to go. */
  #forgetTheSilent(): void {
    const bySilence = [...this.#devices].sort(([, one], [, other]) => (one.lastSeenMs ?? 0) - (other.lastSeenMs ?? 0));
    for (const [key] of bySilence.slice(0, FORGOTTEN_AT_ONCE)) this.#devices.delete(key);
  }
}
