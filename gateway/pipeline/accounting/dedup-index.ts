import { z } from 'zod';
import { deviceKey, SHARD_COUNT, shardOf } from '../../../core/protocol/index.ts';
import { BootDedupIndex, bootFatesSchema, bootSnapshotSchema } from './boot-dedup-index.ts';
import { addTo, type DedupTotals, lostIn, missingIn, noTotals, totalsSchema } from './totals.ts';

/** A device that restarts all the time must not fill the ledger; only its newest lives can still send duplicates. */
const BOOTS_PER_DEVICE_MAX = 16;
/** Lives whose numbers were given up are remembered by name, so that a late reading does not look like a new life. */
const CLOSED_BOOTS_PER_DEVICE_MAX = 64;
/** Devices may be made up by anybody with an account; beyond this the oldest is only counted any more. */
const DEVICES_MAX = 40_000;

/**
 * The ledger of one gateway: which sequence numbers of which life of which device have been taken, which were declared
 * dropped, and what became of those taken. From it follow duplicates (a number taken before), gaps (numbers never seen) and
 * the account
 *
 *     sent = taken + dropped + missing,  taken = stored + buffered + rejected by the store + lost to damage
 *
 * by shard, since shards move: a gateway tells the account of those that it owns. What other gateways have stored of a device
 * they tell as `fates`, and it is united with what is known here.
 *
 * A pure fold: the caller feeds it what the buffer's log holds, in the log's order, and what became of it, and saves it as a
 * snapshot together with the positions up to which it has been fed.
 */
export class DedupIndex {
  readonly #devices = new Map<string, DeviceEntry>();
  readonly #shards: ShardEntry[] = Array.from({ length: SHARD_COUNT }, () => ({
    devices: new Map(),
    folded: noTotals(),
    version: 0,
  }));
  #duplicates = 0;
  /** Lives given up at a bound by a version that did not know of shards, and what it could not say of single numbers. */
  #earlier = noTotals();

  /** Whether a reading with this number has been taken before, here or by another gateway that has said so. */
  has(key: ReadingKey): boolean {
    return this.#find(key)?.has(key.seq) ?? false;
  }

  /** Whether there is nothing to do about this number any more. */
  isSettled(key: ReadingKey): boolean {
    return this.#find(key)?.isSettled(key.seq) ?? false;
  }

  /** Notes a reading as taken, and in the buffer; false when it had been. */
  take(key: ReadingKey): boolean {
    return this.bootOf(key)?.take(key.seq) ?? false;
  }

  settle(key: ReadingKey, fate: 'stored' | 'rejected'): void {
    const device = this.#devices.get(deviceKey(key.site, key.device));
    device?.boots.get(key.boot)?.settle(key.seq, fate);
    this.#touch(device);
  }

  /** A reading that was taken is given up at a bound of the buffer, and counts as dropped; false when it had been settled. */
  giveUp(key: ReadingKey): boolean {
    const isGivenUp = this.#find(key)?.giveUp(key.seq) ?? false;
    if (isGivenUp) this.touch(key);
    return isGivenUp;
  }

  /** The reading is (still) in the buffer; for what is counted again. With `unsettle` it was held for stored without a proof. */
  noteBuffered(key: ReadingKey, { unsettle = false } = {}): void {
    const boot = this.#find(key);
    if (unsettle) boot?.unsettle(key.seq);
    else boot?.noteBuffered(key.seq);
  }

  /** The buffer has nothing more to give: what should still be in it was damaged. */
  noteDrained(): void {
    for (const { boots } of this.#devices.values()) for (const boot of boots.values()) boot.noteDrained();
  }

  countDuplicate(): void {
    this.#duplicates++;
  }

  /** Readings that came again and were left out. */
  get duplicates(): number {
    return this.#duplicates;
  }

  /** Notes numbers as dropped on purpose by whoever declared it. */
  declareDropped(device: Omit<ReadingKey, 'seq'>, fromSeq: number, toSeq: number): void {
    this.bootOf(device)?.declareDropped(fromSeq, toSeq);
    this.touch(device);
  }

  /** Declares every missing or lost reading dropped, once an operator has accepted the loss. */
  writeOff(): void {
    for (const device of this.#devices.values()) {
      for (const boot of device.boots.values()) {
        const count = boot.count();
        if (count.missing + lostIn(count) === 0) continue;
        boot.writeOff();
        this.#touch(device);
      }
    }
    for (const totals of [this.#earlier, ...this.#shards.map(({ folded }) => folded)]) {
      totals.taken -= lostIn(totals);
      totals.dropped += missingIn(totals);
    }
  }

  /** Marks a device as changed; see `version`. */
  touch({ site, device }: Pick<ReadingKey, 'site' | 'device'>): void {
    this.#touch(this.#devices.get(deviceKey(site, device)));
  }

  /** As `touch`, by `deviceKey`. Returns the device's boots. */
  touchAt({ key }: { key: string }): ReadonlyMap<string, BootDedupIndex> | undefined {
    const device = this.#devices.get(key);
    this.#touch(device);
    return device?.boots;
  }

  #touch(device: DeviceEntry | undefined): void {
    if (device !== undefined) device.version = ++(this.#shards[device.shard] as ShardEntry).version;
  }

  /** See `SequenceRun.seen`. */
  forgetSeen(shard: number): void {
    for (const { boots } of (this.#shards[shard] as ShardEntry).devices.values()) {
      for (const { run } of boots.values()) run.seen.cut(Number.POSITIVE_INFINITY);
    }
  }

  /** Changes whenever something of the shard was settled here, which other gateways may not know. */
  version(shard: number): number {
    return (this.#shards[shard] as ShardEntry).version;
  }

  /** The devices that have been heard of, by this gateway or another. */
  devicesIn(shard: number): number {
    return (this.#shards[shard] as ShardEntry).devices.size;
  }

  /** The account of one shard. */
  shardTotals(shard: number): DedupTotals {
    const { devices, folded } = this.#shards[shard] as ShardEntry;
    const totals = { ...folded };
    for (const { boots } of devices.values()) for (const boot of boots.values()) addTo(totals, boot.count());
    return totals;
  }

  storedByShard(): number[] {
    return this.#shards.map((_, shard) => this.shardTotals(shard).stored);
  }

  /** What cannot be told of single shards. */
  get earlierTotals(): DedupTotals {
    return { ...this.#earlier };
  }

  /** All shards together. `missing`: numbers that were skipped, on their way or lost. */
  totals(): DedupTotals & { missing: number } {
    const totals = this.earlierTotals;
    for (let shard = 0; shard < SHARD_COUNT; shard++) addTo(totals, this.shardTotals(shard));
    return { ...totals, missing: missingIn(totals) };
  }

  /** The settled numbers of the shard's devices: all, or those that changed after a version. */
  fates(shard: number, sinceVersion = -1): DeviceFates[] {
    const { devices } = this.#shards[shard] as ShardEntry;
    const changed = [...devices].filter(([, { version }]) => version > sinceVersion);
    return changed.map(([key, { boots }]) => {
      const told = [...boots].filter(([, boot]) => !boot.isOpenBelow);
      return { key, boots: told.map(([name, boot]) => boot.fates(name)) };
    });
  }

  /** Takes over what another gateway knows of devices of the shard; what is of other shards is passed over. */
  merge(shard: number, fates: readonly DeviceFates[]): void {
    for (const { key, boots } of fates) {
      const [site, device] = key.split('/');
      if (site === undefined || device === undefined || shardOf(site, device) !== shard) continue;
      for (const of of boots) this.bootOf({ site, device, boot: of.boot })?.merge(of);
    }
  }

  snapshot(): DedupSnapshot {
    return {
      duplicates: this.#duplicates,
      folded: { ...this.#earlier },
      shards: this.#shards.flatMap(({ folded }, shard) => (folded.sent > 0 ? [{ shard, folded: { ...folded } }] : [])),
      devices: [...this.#devices].map(([key, { boots, closed }]) => ({
        key,
        closed: [...closed],
        boots: [...boots].map(([name, boot]) => boot.snapshot(name)),
      })),
    };
  }

  static restore(snapshot: z.input<typeof dedupSnapshotSchema>): DedupIndex {
    const { duplicates, folded, shards, devices } = dedupSnapshotSchema.parse(snapshot);
    const dedupIndex = new DedupIndex();
    dedupIndex.#duplicates = duplicates;
    dedupIndex.#earlier = folded;
    for (const { shard, folded: of } of shards) (dedupIndex.#shards[shard] as ShardEntry).folded = of;
    for (const { key, boots, closed } of devices) {
      const entry = dedupIndex.#addDevice(key);
      for (const boot of boots) entry.boots.set(boot.boot, BootDedupIndex.restore(boot));
      for (const boot of closed) entry.closed.add(boot);
    }
    return dedupIndex;
  }

  /** Sets right what a version that counted only said, and single numbers do not show. */
  addEarlier(totals: DedupTotals): void {
    addTo(this.#earlier, totals);
  }

  #find(key: Omit<ReadingKey, 'seq'>): BootDedupIndex | undefined {
    return this.#devices.get(deviceKey(key.site, key.device))?.boots.get(key.boot);
  }

  /** The life of a device, made when it is new; undefined when it is one whose numbers were given up. */
  bootOf(key: Omit<ReadingKey, 'seq'>): BootDedupIndex | undefined {
    return this.bootAt({ key: deviceKey(key.site, key.device) }, key.boot);
  }

  /** As `bootOf`, by `deviceKey`. */
  bootAt({ key }: { key: string }, name: string): BootDedupIndex | undefined {
    const device = this.#devices.get(key) ?? this.#addDevice(key);
    const known = device.boots.get(name);
    if (known !== undefined || device.closed.has(name)) return known;
    const boot = new BootDedupIndex();
    device.boots.set(name, boot);
    if (device.boots.size > BOOTS_PER_DEVICE_MAX) this.#closeOldest(device);
    return boot;
  }

  #addDevice(name: string): DeviceEntry {
    const [site = '', id = ''] = name.split('/');
    const device: DeviceEntry = { boots: new Map(), closed: new Set(), shard: shardOf(site, id), version: 0 };
    this.#devices.set(name, device);
    (this.#shards[device.shard] as ShardEntry).devices.set(name, device);
    if (this.#devices.size > DEVICES_MAX) this.#foldOldestDevice();
    return device;
  }

  /** Maps and sets keep the order of insertion, so the first is the oldest. */
  #closeOldest({ boots, closed, shard }: DeviceEntry): void {
    const [name, boot] = boots.entries().next().value as [string, BootDedupIndex];
    boots.delete(name);
    this.#fold(shard, boot);
    closed.add(name);
    if (closed.size > CLOSED_BOOTS_PER_DEVICE_MAX) closed.delete(closed.values().next().value as string);
  }

  #foldOldestDevice(): void {
    const [name, { boots, shard }] = this.#devices.entries().next().value as [string, DeviceEntry];
    this.#devices.delete(name);
    (this.#shards[shard] as ShardEntry).devices.delete(name);
    for (const boot of boots.values()) this.#fold(shard, boot);
  }

  /** What is still in the buffer of a life that is given up nobody will hear of when it is stored: it counts as stored. */
  #fold(shard: number, boot: BootDedupIndex): void {
    const { buffered, stored, ...count } = boot.count();
    addTo((this.#shards[shard] as ShardEntry).folded, { ...count, stored: stored + buffered, buffered: 0 });
  }
}

export interface ReadingKey {
  site: string;
  device: string;
  boot: string;
  seq: number;
}

interface DeviceEntry {
  boots: Map<string, BootDedupIndex>;
  closed: Set<string>;
  /** The shard's version at this device's last change. */
  version: number;
  shard: number;
}

interface ShardEntry {
  devices: Map<string, DeviceEntry>;
  /** Lives whose numbers were given up at a bound, as totals. */
  folded: DedupTotals;
  version: number;
}

export const dedupSnapshotSchema = z.object({
  duplicates: z.int(),
  folded: totalsSchema,
  shards: z.array(z.object({ shard: z.int().min(0).max(63), folded: totalsSchema })).default([]),
  devices: z.array(
    z.object({ key: z.string(), closed: z.array(z.string()).default([]), boots: z.array(bootSnapshotSchema) }),
  ),
});
export type DedupSnapshot = z.output<typeof dedupSnapshotSchema>;

export const deviceFatesSchema = z.object({
  /** site/device */
  key: z.string(),
  boots: z.array(bootFatesSchema).max(BOOTS_PER_DEVICE_MAX),
});
export type DeviceFates = z.infer<typeof deviceFatesSchema>;
