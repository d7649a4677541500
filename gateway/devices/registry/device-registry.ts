import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import type { DeviceMeta, NormalReading } from '../../../core/protocol/index.ts';
import { Column, DeviceRow, FLAGS, liveValue, ReadingBatch, type SeriesTable, type Shape } from '../../series/index.ts';
import { CHANGE, type DeviceEntry, LiveDevice, type Recall } from './live-device.ts';

/** The extra fraction of `devicesMax` to evict when the device table is full, so that it is not scanned for every new device. */
const EVICTED_SHARE = 0.05;
/** A device counts as silent once it is this far behind the most recently seen one. */
const SILENT_MS = 10 * 60_000;

const LIVE = new Column<DeviceRow, LiveDevice>(DeviceRow);

export interface RegistryListener {
  recall?: Recall;
  /** Called when the device's Home Assistant discovery data has changed. */
  onDescribed?(device: LiveDevice): void;
  /** Called when a device whose availability is known states it again. */
  onAvailability?(device: LiveDevice): void;
  /** Called before a reading changes the value of one of the device's boolean metrics. */
  beforeToggle?(device: LiveDevice): void;
  /** Called after the device's newest reading is applied. `change` is a bit mask of CHANGE flags for what the reading changed. */
  onNewest?(device: LiveDevice, change: number, batch: ReadingBatch, index: number): void;
  /** Called instead of `onNewest` with every other reading. */
  onOlder?(batch: ReadingBatch, index: number): void;
  /** Called with a reading that arrived as live, but is older than some of the device's values. */
  onSuperseded?(device: LiveDevice, batch: ReadingBatch, index: number): void;
}

/**
 * A gateway's devices, kept in its series table, whose size it also limits. Retained messages and new readings rebuild it after a
 * restart.
 */
export class DeviceRegistry {
  readonly #table: SeriesTable;
  readonly #listener: RegistryListener;
  readonly #devicesMax: number;
  #size = 0;

  constructor(table: SeriesTable, listener: RegistryListener = {}, devicesMax = DEVICES_MAX) {
    this.#devicesMax = devicesMax;
    this.#table = table;
    this.#listener = listener;
  }

  /** The number of devices, excluding the synthetic test devices of `lattice doctor`. */
  get size(): number {
    return this.#size;
  }

  *devices(): Generator<LiveDevice> {
    for (const row of this.#table.rows()) {
      const device = LIVE.get(row);
      if (device !== undefined) yield device;
    }
  }

  *entries(): Generator<DeviceEntry> {
    for (const device of this.devices()) yield device.entry();
  }

  find(site: string, device: string): LiveDevice | undefined {
    const row = this.#table.get(site, device);
    return row && LIVE.get(row);
  }

  get(site: string, device: string): DeviceEntry | undefined {
    return this.find(site, device)?.entry();
  }

  /** The timestamp of the entry's last reading; undefined unless this process ingested it. */
  timestampOf({ site, device, lastSeenMs }: DeviceEntry): number | undefined {
    const known = this.find(site, device);
    return lastSeenMs !== undefined && known?.wasSeenAfter(lastSeenMs - 1) ? known.tsMs : undefined;
  }

  /** Applies readings to their devices. Throws READING_SCHEMA if a reading would give a device too many metric names. */
  noteBatch(batch: ReadingBatch, from: number, to: number): void {
    const listener = this.#listener;
    for (let index = from; index < to; index++) {
      const flags = batch.flags[index] as number;
      if (flags & FLAGS.removed) continue;
      const device = this.#deviceOf((batch.shapes[index] as Shape).device);
      const seenMs = (flags & FLAGS.history ? batch.tsMs : batch.receivedMs)[index] as number;
      // A reading flagged `live` shows the device's present state, so it is the newest even if the clock was set back. Others,
      // such as those read as a shard's standby, may arrive after newer ones.
      const isNewest = (flags & FLAGS.live) !== 0 || !device.wasSeenAfter(seenMs);
      const superseded = isNewest ? device.supersededIn(batch, index) : undefined;
      if (superseded !== undefined) {
        const rest = without(batch, index, superseded);
        this.noteBatch(rest, 0, rest.count);
        listener.onSuperseded?.(device, batch, index);
        listener.onOlder?.(batch, index);
        continue;
      }
      if (isNewest && device.isToggledBy(batch, index)) listener.beforeToggle?.(device);
      const heardMs = flags & FLAGS.unheard ? (device.lastSeenMs ?? Number.NEGATIVE_INFINITY) : seenMs;
      const change = isNewest ? device.update(batch, index, heardMs) : device.fill(batch, index);
      if (change & CHANGE.names) listener.onDescribed?.(device);
      if (isNewest) listener.onNewest?.(device, change, batch, index);
      else listener.onOlder?.(batch, index);
    }
    this.#limit();
  }

  /** Whether the device has already reported all of the reading's metric names. */
  knowsNames(site: string, device: string, { metrics, unavailable, texts }: NormalReading): boolean {
    const known = this.find(site, device);
    if (known === undefined || unavailable !== undefined || texts !== undefined) return false;
    for (const name in metrics) if (known.get(name) === undefined) return false;
    return true;
  }

  noteInput(site: string, device: string, input: string | undefined, shard: number | undefined): void {
    const known = this.#named(site, device);
    known.input = input;
    known.shard = shard ?? known.shard;
  }

  restore(entry: DeviceEntry): void {
    this.#named(entry.site, entry.device).restore(entry);
  }

  noteAvailability(site: string, device: string, availability: 'online' | 'offline'): void {
    const known = this.#named(site, device);
    const isFirst = known.availability === undefined;
    known.availability = availability;
    if (isFirst) this.#listener.onDescribed?.(known);
    else this.#listener.onAvailability?.(known);
  }

  noteMeta(site: string, device: string, meta: DeviceMeta): void {
    const known = this.#named(site, device);
    const isChanged = JSON.stringify(known.meta) !== JSON.stringify(meta);
    known.meta = meta;
    if (isChanged) this.#listener.onDescribed?.(known);
  }

  remove(site: string, device: string): void {
    const row = this.#table.get(site, device);
    if (row !== undefined) this.#delete(row);
  }

  /** Call when shards move to other owners. */
  forget(shards: ReadonlySet<number>): void {
    for (const row of this.#table.rows()) if (shards.has((LIVE.get(row) ?? row).shard)) this.#delete(row);
  }

  #named(site: string, device: string): LiveDevice {
    this.#limit();
    return this.#deviceOf(this.#table.rowOf(site, device));
  }

  #deviceOf(row: DeviceRow): LiveDevice {
    const known = LIVE.get(row);
    if (known !== undefined) return known;
    if (!row.isProbe && !row.isDeleted) this.#size++;
    return LIVE.set(row, new LiveDevice(row, this.#listener.recall));
  }

  #delete(row: DeviceRow): void {
    if (!row.isProbe && LIVE.get(row) !== undefined) this.#size--;
    this.#table.delete(row);
  }

  /**
   * Above `#devicesMax`, evicts silent devices, and then those that were added last. Plain LRU would thrash: when devices report in turn,
   * the least recently seen one is the next to report.
   */
  #limit(): void {
    const excess = this.#table.size - this.#devicesMax;
    if (excess <= 0) return;
    const seenMs = (row: DeviceRow): number => LIVE.get(row)?.lastSeenMs ?? 0;
    const rows = [...this.#table.rows()];
    const silentMs = rows.reduce((newestMs, row) => Math.max(newestMs, seenMs(row)), 0) - SILENT_MS;
    const { silent = [], active = [] } = Object.groupBy(rows, (row) => (seenMs(row) < silentMs ? 'silent' : 'active'));
    const inOrder = silent.sort((one, other) => seenMs(one) - seenMs(other)).concat(active.reverse());
    for (const row of inOrder.slice(0, excess + EVICTED_SHARE * this.#devicesMax)) this.#delete(row);
  }
}

/** A batch of one reading without the given metrics; empty if it has no others. */
function without(batch: ReadingBatch, index: number, names: readonly string[]): ReadingBatch {
  const { device, series, metricCount, unavailable, units } = batch.shapes[index] as Shape;
  const values = series.slice(0, metricCount).map(({ name }, field) => [name, liveValue(batch, index, field)] as const);
  const metrics = Object.fromEntries(values.filter(([name]) => !names.includes(name)));
  const missing = unavailable?.filter((name) => !names.includes(name));
  const rest = new ReadingBatch();
  if (Object.keys(metrics).length === 0 && !missing?.length) return rest;
  const shape = Object.assign(device.shapeOf(metrics, undefined, missing), { units });
  rest.append(shape, { ...batch.reading(index), metrics }, batch.receivedMs[index], batch.flags[index]);
  return rest;
}
