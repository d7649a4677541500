import { z } from 'zod';
import {
  type DeliveryGap,
  type DeliveryStatus,
  type DeviceOutcome,
  deliveryGapSchema,
  deviceOutcomeSchema,
  type MemoryLoss,
  type OriginDelivery,
  type ReadingAccount,
  type StampedReading,
  shardOfReading,
  sumAccounts,
  sumDelivery,
} from '../../../core/protocol/index.ts';
import { isReadable, type Journal, Journals, journalId, journalsSchema } from './journals.ts';

export const deliverySnapshotSchema = z.object({
  journals: journalsSchema,
  devices: z.array(deviceOutcomeSchema),
  gaps: z.array(deliveryGapSchema),
  storeRejected: z.int(),
  replayed: z.int(),
  replayedExtra: z.int().optional(),
  clearedSuspects: z.int().optional(),
});
type DeliverySnapshot = z.infer<typeof deliverySnapshotSchema>;

export const lostJournalSchema = z.object({ journal: journalsSchema.element, gap: deliveryGapSchema.optional() });
type LostJournal = z.infer<typeof lostJournalSchema>;

/** At these limits the least recent entry is evicted, preferring an acknowledged gap. Counts are not affected. */
const DEVICE_OUTCOMES_MAX = 200;
const GAPS_MAX = 256;
const GAP_DEVICES_MAX = 20;
const REASON_LENGTH_MAX = 200;

/** Delivery accounting from the brokers to the store: counts per journal, affected devices, and losses. */
export class Delivery {
  onJournalLost: (() => void) | undefined;
  /** Called when a reading has been counted as a possible retry. */
  onSuspect: (() => void) | undefined;
  readonly journals: Journals;
  /** Grows with each change that only this gateway knows of, and that therefore needs a checkpoint soon. */
  version = 0;
  readonly #devices: Map<string, DeviceOutcome>;
  readonly #gaps: Map<string, DeliveryGap>;
  /** Readings that the store rejected and that have not been replayed from the dead letters. */
  #storeRejected: number;
  #replayed: number;
  #replayedExtra: number | undefined;
  #clearedSuspects: number | undefined;

  constructor(saved?: DeliverySnapshot) {
    this.journals = new Journals(saved?.journals);
    this.#devices = new Map(saved?.devices.map((entry) => [keyOf(entry), entry]));
    this.#gaps = new Map(saved?.gaps.map((gap) => [gap.id, gap]));
    this.#storeRejected = saved?.storeRejected ?? 0;
    this.#replayed = saved?.replayed ?? 0;
    this.#replayedExtra = saved?.replayedExtra;
    this.#clearedSuspects = saved?.clearedSuspects;
  }

  /** How many of the site's possible retries, in all, have proved to be readings of their own. */
  get clearedSuspects(): number {
    return this.#clearedSuspects ?? 0;
  }

  /** Raises `clearedSuspects` to at least `total`, and returns it. */
  clearSuspects(total: number): number {
    if (total <= this.clearedSuspects) return this.clearedSuspects;
    this.#clearedSuspects = total;
    this.version++;
    return total;
  }

  noteDevice(entry: Omit<DeviceOutcome, 'count'>): void {
    const key = keyOf(entry);
    const count = (this.#devices.get(key)?.count ?? 0) + 1;
    this.#devices.delete(key);
    this.#devices.set(key, { ...entry, reason: entry.reason.slice(0, REASON_LENGTH_MAX), count });
    if (this.#devices.size > DEVICE_OUTCOMES_MAX) this.#devices.delete(this.#devices.keys().next().value as string);
    this.version++;
  }

  /** Recounts a buffered reading as rejected or dropped. Returns false if it is in no uncommitted feed batch. */
  noteUnstored(
    { site, device, isPlain, shard }: Pick<StampedReading, 'site' | 'device' | 'isPlain' | 'shard'>,
    position: number,
    outcome: 'rejected' | 'dropped',
  ): boolean {
    for (const partition of this.journals.partitions(shardOfReading({ site, device, shard }))) {
      const counts = partition.stretchAt(position)?.counts;
      if (counts === undefined || (isPlain ? counts.plain : counts.stored - counts.plain) === 0) continue;
      counts.stored--;
      counts[outcome]++;
      counts.overwritten = Math.min(counts.overwritten, counts.stored);
      if (isPlain) counts.plain--;
      counts.suspect = Math.min(counts.suspect, counts.plain);
      if (outcome === 'rejected') this.#storeRejected++;
      return true;
    }
    return false;
  }

  /** Updates the counts once a replayed dead letter is stored. A letter that only some stores rejected was never counted as rejected. */
  noteReplayed(
    rejectedBy: 'store' | 'gateway',
    letter: Pick<DeviceOutcome, 'site' | 'device' | 'code'>,
    readings = 1,
  ): void {
    const key = keyOf({ ...letter, outcome: 'rejected' });
    const listed = this.#devices.get(key);
    if (listed !== undefined && listed.count > 1) this.#devices.set(key, { ...listed, count: listed.count - 1 });
    else this.#devices.delete(key);
    this.version++;
    if (rejectedBy === 'store' && this.#storeRejected === 0) return;
    if (rejectedBy === 'store') this.#storeRejected--;
    this.#replayed++;
    if (readings !== 1) this.#replayedExtra = (this.#replayedExtra ?? 0) + readings - 1;
  }

  /** Records a delivery gap (lost readings), or adds `count` readings to an existing one with the same id. */
  addLoss(loss: Pick<DeliveryGap, 'id' | 'node' | 'cause' | 'count' | 'devices'>, atMs: number, fromMs = atMs): void {
    const known = this.#gaps.get(loss.id);
    this.#gaps.set(loss.id, {
      ...loss,
      count: loss.count === null ? null : loss.count + (known?.count ?? 0),
      fromMs: known?.fromMs ?? fromMs,
      toMs: atMs,
      acknowledged: false,
      devices: [...new Set([...(known?.devices ?? []), ...loss.devices])].slice(0, GAP_DEVICES_MAX),
    });
    this.version++;
    if (this.#gaps.size <= GAPS_MAX) return;
    const { gaps } = this;
    this.#gaps.delete(((gaps.find(({ acknowledged }) => acknowledged) ?? gaps[0]) as DeliveryGap).id);
  }

  /**
   * Records a device's report once. It absorbs the device's earlier one, so that one device cannot fill the list of gaps. Returns
   * whether it opened a gap.
   */
  noteMemoryLoss(site: string, device: string, { cause, ...loss }: MemoryLoss, atMs: number): boolean {
    const key = `${site}/${device}`;
    const id = `${key}/${loss.id}`;
    if (this.#gaps.has(id)) return false;
    const earlier = this.gaps.find((gap) => gap.cause === cause && gap.devices[0] === key);
    if (earlier !== undefined) this.#gaps.delete(earlier.id);
    const fromMs = Math.min(loss.fromMs ?? 0, earlier?.acknowledged === false ? earlier.fromMs : atMs);
    this.addLoss({ id, node: device, cause, count: null, devices: [key] }, atMs, fromMs);
    return earlier?.acknowledged !== false;
  }

  /** Updates the delivery gap for messages that a broker's journal dropped, to match the `lost` counts in its cursors. */
  noteJournalDrops(journal: Journal, owns: (shard: number) => boolean, atMs: number, devices: string[] = []): void {
    const id = `${journalId(journal)}/dropped`;
    const lost = journal.partitions.reduce((sum, each) => sum + each.totals(owns(each.shard)).lost, 0);
    const known = this.#gaps.get(id);
    const count = lost - (known?.count ?? 0);
    if (count > 0) this.addLoss({ id, node: journal.broker, cause: 'FEED_MESSAGES_LOST', count, devices }, atMs);
    else if (known?.devices.length === 0) known.devices = devices.slice(0, GAP_DEVICES_MAX);
  }

  /** Marks a broker's journal as lost, and records a delivery gap of unknown size unless its copies are yet to be read. */
  noteJournalLost(journal: Journal, atMs: number): void {
    journal.state = 'lost';
    if (!journal.hasCopies) this.#addLostJournal(journal, atMs);
  }

  /** Records whether the copies of a lost journal hold all of it. A holder that returns late can thus withdraw the gap. */
  noteRecovery(journal: Journal, isRecovered: boolean, atMs: number): void {
    journal.isRecovered = isRecovered;
    if (isRecovered) this.version += Number(this.#gaps.delete(lossId(journal)));
    else if (!this.#gaps.has(lossId(journal))) this.#addLostJournal(journal, atMs);
  }

  #addLostJournal(journal: Journal, atMs: number): void {
    const loss = { id: lossId(journal), node: journal.broker, cause: 'FEED_JOURNAL_LOST', count: null, devices: [] };
    this.addLoss(loss, atMs, journal.caughtUpMs);
    this.onJournalLost?.();
  }

  lostJournals(): LostJournal[] {
    return this.journals.snapshot().flatMap((journal) => {
      const gap = this.#gaps.get(lossId(journal));
      return journal.isLost && (gap !== undefined || journal.isRecovered || journal.hasCopies)
        ? [{ journal, gap }]
        : [];
    });
  }

  mergeLostJournal({ journal, gap }: LostJournal): void {
    const own = this.journals.mergeLost(journal);
    this.version++;
    // Another gateway's verdict is adopted only once it has finished with the copies.
    if (own?.state === 'lost' && journal.isRecovered && !journal.hasCopies) {
      own.hasCopies = false;
      this.noteRecovery(own, true, 0);
    }
    if (gap === undefined || own?.isRecovered) return;
    if (!this.#gaps.has(gap.id)) this.addLoss(gap, gap.toMs, gap.fromMs);
    if (gap.acknowledged) this.acknowledge([gap.id]);
  }

  /** Marks gaps as acknowledged by an operator. Returns the ids of those that were unacknowledged. */
  acknowledge(ids: readonly string[] | 'all'): string[] {
    const open = this.gaps.filter((gap) => !gap.acknowledged && (ids === 'all' || ids.includes(gap.id)));
    for (const gap of open) gap.acknowledged = true;
    this.version++;
    return open.map(({ id }) => id);
  }

  /** The counts of a shard's readings that are not tracked by sequence number, taken from the brokers' feed cursors. */
  plainAccount(shard: number): ReadingAccount {
    const account = sumAccounts([]);
    for (const partition of this.journals.partitions(shard)) {
      if (partition.received === 0) continue;
      const { plain, plainQueued } = partition.totals(false);
      account.sent += plain;
      account.unnumbered += plain;
      account.stored += plain - plainQueued;
      account.buffered += plainQueued;
    }
    return account;
  }

  get gaps(): DeliveryGap[] {
    return [...this.#gaps.values()];
  }

  status(owns: (shard: number) => boolean): DeliveryStatus {
    const { all } = this.journals;
    const successors = all.filter(({ partitions }) => partitions.some(({ carried }) => carried !== undefined));
    const isContinued = (journal: Journal): boolean =>
      successors.some((each) => each !== journal && each.broker === journal.broker);
    return { ...this.#lists(), origins: all.map((journal) => originOf(journal, owns, isContinued(journal))) };
  }

  snapshot(until?: number): DeliverySnapshot {
    return { ...this.#lists(), journals: this.journals.snapshot(until), storeRejected: this.#storeRejected };
  }

  #lists(): Omit<DeliveryStatus, 'origins'> {
    return {
      devices: [...this.#devices.values()],
      gaps: this.gaps,
      replayed: this.#replayed,
      replayedExtra: this.#replayedExtra,
      clearedSuspects: this.#clearedSuspects,
    };
  }
}

function keyOf({ site, device, outcome, code }: Pick<DeviceOutcome, 'site' | 'device' | 'outcome' | 'code'>): string {
  return `${site}/${device}/${outcome}/${code}`;
}

const lossId = (journal: Pick<Journal, 'broker' | 'epoch'>): string => `${journalId(journal)}/lost`;

function originOf(journal: Journal, owns: (shard: number) => boolean, isContinued: boolean): OriginDelivery {
  const { broker, epoch, state, partitions, hasCopies, isRecovered = false } = journal;
  const recovery = state !== 'up' && (hasCopies || isRecovered) && { recovered: isRecovered };
  const shards = partitions.flatMap((partition) => {
    const { shard, settledOffset, received, carried } = partition;
    const { counts, unread, numbered, suspect } = partition.totals(owns(shard));
    if (!isReadable(journal)) {
      counts.queued -= unread;
      // If the broker's journal was rolled back and continues under a new epoch id (`isContinued`), its unread messages do not count as
      // dropped: the continued journal may still have them, or a gateway may have stored them already.
      if (isContinued) counts.received -= unread;
      else counts.dropped += unread;
    }
    const offsets = { settled: settledOffset, end: received };
    if (received + counts.received === 0) return [];
    return { shard, counts, offsets, numbered, carried, ...(suspect > 0 && { suspect }) };
  });
  return { broker, incarnation: epoch, state, ...recovery, counts: sumDelivery(shards), shards };
}
