import { z } from 'zod';
import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { deviceKey, SHARD_COUNT, shardOf } from '../../../core/protocol/index.ts';
import { BootDedupIndex, bootFatesSchema, bootSnapshotSchema } from './boot-dedup-index.ts';
import { addTo, type DedupTotals, lostIn, missingIn, noTotals, totalsSchema } from './totals.ts';

/** Limits memory for a device that keeps restarting. Only its newest boots can still send duplicates. */
const BOOTS_PER_DEVICE_MAX = 16;
/** Evicted boots are remembered by name, so that a late reading does not look like a new boot. */
const CLOSED_BOOTS_PER_DEVICE_MAX = 64;
/** Limit on tracked devices, since any account can invent names. Beyond it, the oldest device is evicted and only its totals remain. */
const TRACKED_MAX = 2 * DEVICES_MAX;
/** An eviction skips devices that have buffered or missing readings, but at most this many. */
const SPARED_MAX = 16;
/** A placeholder boot id for sequence numbers restored from a store that does not record boot ids. No device can send this id. */
export const UNKNOWN_BOOT = '?';

/**
 * Tracks sequence numbers by device and boot, to detect duplicates and gaps. For each shard:
 *
 *    sent = taken + dropped + missing,  taken = stored + buffered + rejected by the store + lost to damage
 *
 * Since shards move, gateways exchange final outcomes (stored, rejected, dropped) as `fates`. The index is a pure fold over the
 * buffer's log; the caller snapshots it together with the log position.
 */
export class DedupIndex {
  readonly #devices = new Map<string, DeviceEntry>();
  readonly #shards: ShardEntry[] = Array.from({ length: SHARD_COUNT }, () => ({
    devices: new Map(),
    folded: noTotals(),
    version: 0,
  }));
  /** Maps each boot id that was restored from a backup to its device's key, or to null if several devices have that boot id. */
  readonly #restoredUnder = new Map<string, string | null>();
  #duplicates = 0;
  readonly #devicesMax: number;
  /** Kept between evictions, since a new iterator would first step over all deleted entries. */
  #oldest: Iterator<DeviceEntry> | undefined;

  constructor(devicesMax = TRACKED_MAX) {
    this.#devicesMax = devicesMax;
  }

  get usage(): { used: number; max: number } {
    return { used: this.#devices.size, max: this.#devicesMax };
  }

  get #isFull(): boolean {
    return this.#devices.size >= this.#devicesMax;
  }

  /** Whether this or another gateway has already received and buffered the reading. */
  has(key: ReadingKey): boolean {
    return this.#find(key)?.has(key.seq) ?? false;
  }

  isSettled(key: ReadingKey): boolean {
    return this.#find(key)?.isSettled(key.seq) ?? false;
  }

  /** Records the reading as received and buffered. Returns false for a duplicate. */
  take(key: ReadingKey & { tsMs?: number }): boolean {
    const boot = this.bootOf(key);
    if (boot?.hasTaken === false) this.adoptUnknown(deviceKey(key.site, key.device), boot, key.seq, key.tsMs);
    return boot?.take(key.seq) ?? false;
  }

  settle(key: ReadingKey, fate: 'stored' | 'rejected'): void {
    const device = this.#get(deviceKey(key.site, key.device));
    device?.boots.get(key.boot)?.settle(key.seq, fate);
    this.#touch(device);
  }

  /** Counts a reading as dropped at a buffer limit; false if it is no longer buffered, or was already stored or rejected. */
  drop(key: ReadingKey): boolean {
    const isGivenUp = this.#find(key)?.drop(key.seq) ?? false;
    if (isGivenUp) this.touch(key);
    return isGivenUp;
  }

  /** Marks a reading found in the buffer at recovery as buffered. */
  noteBuffered(key: ReadingKey): void {
    this.#find(key)?.noteBuffered(key.seq);
  }

  /** Call when the buffer is empty; readings still marked as buffered are lost. */
  noteDrained(): void {
    for (const device of this.#devices.values()) {
      for (const boot of device.boots.values()) {
        if (!boot.isBuffering) continue;
        frozen(device);
        boot.noteDrained();
      }
    }
  }

  countDuplicate(): void {
    this.#duplicates++;
  }

  get duplicates(): number {
    return this.#duplicates;
  }

  declareDropped(device: Omit<ReadingKey, 'seq'>, fromSeq: number, toSeq: number): void {
    this.bootOf(device)?.declareDropped(fromSeq, toSeq);
    this.touch(device);
  }

  /** Notes a renamed device's sequence number. `key` has the name in the device's topics, under which its earlier numbers are indexed. */
  noteRenamed(key: ReadingKey, droppedUpTo?: number): void {
    this.bootOf(key)?.noteRenamed(key.seq, droppedUpTo);
    this.touch(key);
  }

  /**
   * Moves a renamed device's restored sequence numbers from `presentName`, under which a restore indexes them, to `key.device`: the name in
   * its MQTT topics, by which incoming readings are looked up.
   */
  adoptRestored(key: ReadingKey, presentName: string): void {
    if (this.#find(key) !== undefined) return;
    const boots = this.#get(deviceKey(key.site, presentName))?.boots ?? this.#bootsUnderOtherName(key.boot, key.seq);
    const isFirst = !this.#devices.has(deviceKey(key.site, key.device));
    const restored = boots?.get(key.boot);
    if (restored?.count().taken === 0) {
      boots?.delete(key.boot);
      this.bootOf(key)?.merge({ ...restored.fates(key.boot), run: undefined });
    } else if (!isFirst || ![...(boots?.values() ?? [])].some((boot) => boot.restored)) return;
    // If no number has been seen yet, `noteRenamed` marks the gap before `seq` as received, which would hide readings lost since the
    // backup.
    this.bootOf(key)?.run.noteSeen(key.seq);
  }

  /**
   * A restore may index a device's sequence numbers under UNKNOWN_BOOT or under another device name. This moves them into `boot`, the
   * first boot that the device reports afterwards, so that they are not counted as missing there. It does so only if the reading's `seq`
   * and `tsMs` suggest that the device has not rebooted since the backup.
   */
  adoptUnknown(key: string, boot: BootDedupIndex, seq: number, tsMs?: number): void {
    const own = this.#get(key)?.boots;
    if (boot.restored || own?.size !== (own?.has(UNKNOWN_BOOT) ? 2 : 1)) return;
    const [name = ''] = own.keys();
    const boots = name === UNKNOWN_BOOT ? own : this.#bootsUnderOtherName(name, seq, tsMs);
    const restored = boots?.get(name);
    if (!restored?.isContinuedBy(seq, tsMs)) return;
    boots?.delete(name);
    boot.merge({ ...restored.fates(name), run: undefined });
  }

  /** Finds a restored boot under another device name, since an external store may have a rename that the backup lacks. */
  #bootsUnderOtherName(name: string, seq: number, tsMs?: number): DeviceEntry['boots'] | undefined {
    const boots = this.#get(this.#restoredUnder.get(name) ?? '')?.boots;
    return boots?.get(name)?.isContinuedBy(seq, tsMs) ? boots : undefined;
  }

  /** Declares every missing or lost reading dropped, once an operator has accepted the loss. */
  writeOff(): void {
    for (const device of this.#devices.values()) {
      for (const boot of device.boots.values()) {
        const count = boot.count();
        if (count.missing + lostIn(count) === 0) continue;
        frozen(device);
        boot.writeOff();
        this.#touch(device);
      }
    }
    for (const { folded: totals } of this.#shards) {
      totals.taken -= lostIn(totals);
      totals.dropped += missingIn(totals);
    }
  }

  /** Marks a device as changed, so that its sequence numbers are sent to other gateways again. */
  touch({ site, device }: Pick<ReadingKey, 'site' | 'device'>): void {
    this.#touch(this.#get(deviceKey(site, device)));
  }

  /** Marks a device as changed, like `touch` but by `deviceKey`. Returns the dedup index of each of its boots. */
  touchAt({ key }: { key: string }): ReadonlyMap<string, BootDedupIndex> | undefined {
    const device = this.#get(key);
    this.#touch(device);
    return device?.boots;
  }

  #touch(device: DeviceEntry | undefined): void {
    if (device !== undefined) device.version = ++(this.#shards[device.shard] as ShardEntry).version;
  }

  /** Clears the sequence numbers that this process has decoded in the shard (`SequenceRun.seen`). */
  forgetSeen(shard: number): void {
    for (const { boots } of (this.#shards[shard] as ShardEntry).devices.values()) {
      for (const { run } of boots.values()) run.seen.cut(Number.POSITIVE_INFINITY);
    }
  }

  /** Changes whenever the shard has new outcomes to share with other gateways. */
  version(shard: number): number {
    return (this.#shards[shard] as ShardEntry).version;
  }

  /** The number of devices tracked in a shard, including those known only from other gateways. */
  devicesIn(shard: number): number {
    return (this.#shards[shard] as ShardEntry).devices.size;
  }

  shardTotals(shard: number): DedupTotals {
    const { devices, folded } = this.#shards[shard] as ShardEntry;
    const totals = { ...folded };
    for (const { boots } of devices.values()) for (const boot of boots.values()) addTo(totals, boot.count());
    return totals;
  }

  storedByShard(): number[] {
    return this.#shards.map((_, shard) => this.shardTotals(shard).stored);
  }

  /** The totals over all shards. `missing` counts skipped sequence numbers, whose readings are in flight or lost. */
  totals(): DedupTotals & { missing: number } {
    const totals = noTotals();
    for (let shard = 0; shard < SHARD_COUNT; shard++) addTo(totals, this.shardTotals(shard));
    return { ...totals, missing: missingIn(totals) };
  }

  /** The final outcomes of the shard's sequence numbers, for all its devices or those that changed after `sinceVersion`. */
  fates(shard: number, sinceVersion = -1): DeviceFates[] {
    const { devices } = this.#shards[shard] as ShardEntry;
    const changed = [...devices].filter(([, { version }]) => version > sinceVersion);
    return changed.map(([key, { boots }]) => {
      const told = [...boots].filter(([, boot]) => !boot.isOpenBelow);
      return { key, boots: told.map(([name, boot]) => boot.fates(name)) };
    });
  }

  /** Merges the stored, rejected and dropped sequence numbers that another gateway sent, ignoring devices of other shards. */
  merge(shard: number, fates: readonly DeviceFates[]): void {
    for (const { key, boots } of fates) {
      const [site, device] = key.split('/');
      if (site === undefined || device === undefined || shardOf(site, device) !== shard) continue;
      // A full index skips unknown devices: they may have been evicted, in which case the totals include their counts already.
      if (this.#isFull && !this.#devices.has(key)) continue;
      for (const of of boots) this.bootOf({ site, device, boot: of.boot })?.merge(of);
    }
  }

  /** Yields each device as JSON, as it was when the iteration began, even if the index changes meanwhile. Iterations must not overlap. */
  *serializeDevices(): Iterable<string> {
    const devices = [...this.#devices.values()];
    for (const device of devices) device.json = null;
    for (const device of devices) {
      yield frozen(device).json as string;
      device.json = undefined;
    }
  }

  #get(key: string): DeviceEntry | undefined {
    const device = this.#devices.get(key);
    return device && frozen(device);
  }

  snapshot({ hasDevices = true } = {}): DedupSnapshot {
    return {
      duplicates: this.#duplicates,
      shards: this.#shards.flatMap(({ folded }, shard) => (folded.sent > 0 ? [{ shard, folded: { ...folded } }] : [])),
      devices: hasDevices ? Array.from(this.#devices.values(), snapshotOf) : [],
    };
  }

  static restore(snapshot: DedupSnapshot): DedupIndex {
    const { duplicates, shards, devices } = dedupSnapshotSchema.parse(snapshot);
    const dedupIndex = new DedupIndex();
    dedupIndex.#duplicates = duplicates;
    for (const { shard, folded: of } of shards) (dedupIndex.#shards[shard] as ShardEntry).folded = of;
    for (const { key, boots, closed } of devices) {
      const entry = dedupIndex.#addDevice(key);
      for (const boot of boots) entry.boots.set(boot.boot, BootDedupIndex.restore(boot));
      for (const { boot, restored } of boots)
        if (restored) dedupIndex.#restoredUnder.set(boot, dedupIndex.#restoredUnder.has(boot) ? null : key);
      for (const boot of closed) entry.closed.add(boot);
    }
    return dedupIndex;
  }

  #find(key: Omit<ReadingKey, 'seq'>): BootDedupIndex | undefined {
    return this.#get(deviceKey(key.site, key.device))?.boots.get(key.boot);
  }

  /** The dedup index of one boot of a device, created if it is new. Undefined if that boot was evicted. */
  bootOf(key: Omit<ReadingKey, 'seq'>): BootDedupIndex | undefined {
    return this.bootAt({ key: deviceKey(key.site, key.device) }, key.boot);
  }

  /** Finds or creates the dedup index of a device's boot, like `bootOf` but by `deviceKey`. */
  bootAt({ key }: { key: string }, name: string): BootDedupIndex | undefined {
    const device = this.#get(key) ?? this.#addDevice(key);
    const known = device.boots.get(name);
    if (known !== undefined || device.closed.has(name)) return known;
    const boot = new BootDedupIndex();
    boot.mayResume = this.#isFull && device.boots.size === 0;
    device.boots.set(name, boot);
    if (device.boots.size > BOOTS_PER_DEVICE_MAX) this.#closeOldest(device);
    return boot;
  }

  #addDevice(name: string): DeviceEntry {
    const [site = '', id = ''] = name.split('/');
    const device: DeviceEntry = {
      key: name,
      json: undefined,
      boots: new Map(),
      closed: new Set(),
      shard: shardOf(site, id),
      version: 0,
    };
    if (this.#isFull) this.#foldOldestDevice();
    this.#devices.set(name, device);
    (this.#shards[device.shard] as ShardEntry).devices.set(name, device);
    return device;
  }

  /** Evicts the device's oldest boot, which is the first entry since maps and sets iterate in insertion order. */
  #closeOldest({ boots, closed, shard }: DeviceEntry): void {
    const [name, boot] = boots.entries().next().value as [string, BootDedupIndex];
    boots.delete(name);
    this.#fold(shard, boot);
    closed.add(name);
    if (closed.size > CLOSED_BOOTS_PER_DEVICE_MAX) closed.delete(closed.values().next().value as string);
  }

  #foldOldestDevice(spared = 0): void {
    this.#oldest ??= this.#devices.values();
    const device: DeviceEntry = this.#oldest.next().value;
    const { key, boots, shard } = device;
    this.#devices.delete(key);
    if (spared < SPARED_MAX && [...boots.values()].some((boot) => boot.isBuffering || boot.count().missing > 0)) {
      this.#devices.set(key, device);
      this.#foldOldestDevice(spared + 1);
      return;
    }
    (this.#shards[shard] as ShardEntry).devices.delete(key);
    for (const boot of boots.values()) this.#fold(shard, boot);
  }

  /** Adds an evicted boot to its shard's totals. Its buffered readings count as stored, since their outcome cannot be recorded. */
  #fold(shard: number, boot: BootDedupIndex): void {
    const { buffered, stored, ...count } = boot.count();
    addTo((this.#shards[shard] as ShardEntry).folded, { ...count, stored: stored + buffered, buffered: 0 });
  }
}

function snapshotOf({ key, boots, closed }: DeviceEntry): DedupSnapshot['devices'][number] {
  return { key, closed: [...closed], boots: [...boots].map(([name, boot]) => boot.snapshot(name)) };
}

/** Copy on write for `serializeDevices`. Call it before a device changes. */
function frozen(device: DeviceEntry): DeviceEntry {
  if (device.json === null) device.json = JSON.stringify(snapshotOf(device));
  return device;
}

export interface ReadingKey {
  site: string;
  device: string;
  boot: string;
  seq: number;
}

interface DeviceEntry {
  key: string;
  /** For `serializeDevices`: the JSON from before a change, null while the device is unchanged, or undefined if no snapshot needs it. */
  json: string | null | undefined;
  boots: Map<string, BootDedupIndex>;
  closed: Set<string>;
  /** The shard's version at this device's last change. */
  version: number;
  shard: number;
}

interface ShardEntry {
  devices: Map<string, DeviceEntry>;
  /** Totals of evicted boots. */
  folded: DedupTotals;
  version: number;
}

export const dedupSnapshotSchema = z.object({
  duplicates: z.int(),
  shards: z.array(z.object({ shard: z.int().min(0).max(63), folded: totalsSchema })),
  devices: z.array(z.object({ key: z.string(), closed: z.array(z.string()), boots: z.array(bootSnapshotSchema) })),
});
export type DedupSnapshot = z.output<typeof dedupSnapshotSchema>;

export const deviceFatesSchema = z.object({
  /** site/device */
  key: z.string(),
  boots: z.array(bootFatesSchema).max(BOOTS_PER_DEVICE_MAX),
});
export type DeviceFates = z.infer<typeof deviceFatesSchema>;
