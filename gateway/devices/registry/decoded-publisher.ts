import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import { type Decoded, meshTopic, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { FLAGS, type ReadingBatch, type Shape } from '../../series/index.ts';
import type { DeviceEntry, LiveDevice } from './live-device.ts';

const FLUSH_MS = 500;
/** Limit on messages per flush. Other devices wait for the next, so a busy fleet delays live views instead of slowing ingestion. */
const FLUSH_MAX = 200;
/** Limit on payload shapes per device and flush. Beyond it, the oldest shape's metrics are published with their next reading. */
const SHAPES_MAX = 256;
const NO_TIME = TIME_QUALITIES.indexOf('none');

export interface DecodedPublisherOptions {
  clock: Clock;
  deviceOf: (
    site: string,
    device: string,
  ) => Pick<DeviceEntry, 'availability' | 'meta' | 'settings' | 'metrics'> | undefined;
  /** A renamed device keeps its topics, and thereby the ACLs on them. */
  ownName: (site: string, device: string) => string;
  /** QoS 0; never throws. */
  publish: (topic: string, payload: string) => void;
}

interface Pending {
  readings: number;
  /** NaN if the device sent no timestamp. */
  tsMs: number;
  isAdjusted: boolean;
  /** The field sets of the readings since the last published message. The values to publish come from the device's live state. */
  shapes: readonly Shape[];
}

/**
 * Publishes devices' latest values on their `decoded` topics, for subscribers that cannot parse third-party payloads. One message
 * covers all of a device's readings since the last flush.
 */
export class DecodedPublisher {
  readonly #options: DecodedPublisherOptions;
  readonly #pending = new Map<LiveDevice, Pending>();
  readonly #timer: OnDemandTimer;

  constructor(options: DecodedPublisherOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, FLUSH_MS, () => this.#flush());
  }

  stop(): void {
    this.#timer.cancel();
  }

  note(device: LiveDevice): void {
    this.#pendingOf(device);
  }

  /** Call with the device's newest reading. Skips backfills, and Lattice-format messages, which live views parse themselves. */
  noteReading(device: LiveDevice, batch: ReadingBatch, index: number): void {
    if (!batch.has(index, FLAGS.decoded) || batch.has(index, FLAGS.history)) return;
    const pending = this.#pendingOf(device);
    if (pending === undefined) return;
    const shape = batch.shapes[index] as Shape;
    const isUntimed = batch.has(index, FLAGS.receiveTimed) && batch.timeQuality[index] === NO_TIME;
    if (!batch.has(index, FLAGS.unheard)) pending.readings++;
    pending.tsMs = isUntimed ? Number.NaN : (batch.tsMs[index] as number);
    pending.isAdjusted = batch.has(index, FLAGS.adjusted);
    if (!pending.shapes.includes(shape)) pending.shapes = pending.shapes.slice(1 - SHAPES_MAX).concat(shape);
  }

  /** Publishes the current values of an older reading's metrics, since live views may have taken the reading from the device's topic. */
  noteSuperseded(device: LiveDevice, batch: ReadingBatch, index: number): void {
    const pending = batch.has(index, FLAGS.decoded) ? undefined : this.#pendingOf(device);
    if (pending === undefined) return;
    const shape = batch.shapes[index] as Shape;
    pending.readings ||= 1;
    pending.tsMs = device.tsMs;
    if (!pending.shapes.includes(shape)) pending.shapes = pending.shapes.slice(1 - SHAPES_MAX).concat(shape);
  }

  #pendingOf(device: LiveDevice): Pending | undefined {
    const known = this.#pending.get(device);
    if (known !== undefined || this.#pending.size >= DEVICES_MAX) return known;
    const pending = { readings: 0, tsMs: Number.NaN, isAdjusted: false, shapes: [] };
    this.#pending.set(device, pending);
    this.#timer.arm();
    return pending;
  }

  #flush(): void {
    const { deviceOf, ownName, publish } = this.#options;
    let left = FLUSH_MAX;
    for (const [device, pending] of this.#pending) {
      if (left-- === 0) break;
      this.#pending.delete(device);
      const { site, device: name } = device.row;
      const entry = deviceOf(site, name);
      if (entry === undefined) continue;
      const { availability, meta } = entry;
      const settings = pending.isAdjusted ? (entry.settings ?? {}) : undefined;
      const message = { ...messageOf(device, pending, entry.metrics), availability, meta, settings };
      publish(meshTopic(site, ownName(site, name), 'decoded'), JSON.stringify(message));
    }
    if (this.#pending.size > 0) this.#timer.arm();
  }
}

/** `saved` has the values that superseded a reading after a restart. */
function messageOf(device: LiveDevice, { readings, tsMs, shapes }: Pending, saved: DeviceEntry['metrics']): Decoded {
  const message: Decoded = { readings, values: {} };
  if (!Number.isNaN(tsMs)) message.ts = tsMs;
  for (const { series, metricCount, unavailable = [], units } of shapes) {
    const names = series.slice(0, metricCount).map(({ name }) => name);
    for (const name of names.concat(unavailable)) {
      const value = device.get(name);
      message.values[name] = (value === undefined && names.includes(name) ? saved[name] : value) ?? null;
    }
    if (units !== undefined) message.units = Object.assign(message.units ?? {}, units);
  }
  return message;
}
