import { z } from 'zod';

const count = z.number();

/** Readings, counted from the broker on: received = stored + queued + duplicates + rejected + dropped. */
const deliveryCountsSchema = z.object({
  /** Readings that brokers received. A backfill message counts as one until a gateway has unpacked it. */
  received: count,
  stored: count,
  /** In a broker's journal or a gateway's buffer, and not yet confirmed as stored. */
  queued: count,
  /** A device's own retries. */
  duplicates: count,
  /** Invalid, or rejected by the store; kept as dead letters. */
  rejected: count,
  /** Lost at a limit or with a disk. */
  dropped: count,
  /** The part of `stored` that has the timestamp of an earlier point of its device. */
  overwritten: count,
});
export type DeliveryCounts = z.infer<typeof deliveryCountsSchema>;

const shardSchema = z.object({
  shard: z.int(),
  counts: deliveryCountsSchema,
  /**
   * Message offsets: fully processed (`settled`) and received (`end`). They only grow, whereas `counts` may shrink: an unread
   * message counts as one reading, but may hold none or many.
   */
  offsets: z.object({ settled: count, end: count }),
  /** The stored readings that have a sequence number, and how many of those may be retries. */
  numbered: z.object({ stored: count, uncertain: count }).optional(),
  /** The stored readings that only their timestamp identifies, and that may be retries. Absent if there are none. */
  suspect: count.optional(),
  /**
   * An upper bound on the stored readings without a sequence number that may be counted twice, because this journal took over their
   * messages from the broker's previous journal, as after a rollback.
   */
  carried: count.optional(),
});

/** One journal of one broker. The counts of an `unreachable` or `lost` journal are the last known. */
const originSchema = z.object({
  broker: z.string(),
  incarnation: z.string(),
  state: z.enum(['up', 'unreachable', 'lost']),
  /**
   * Set while a journal that is not up is read from its copies. True if they are known to hold every acknowledged message, so that
   * the counts are exact.
   */
  recovered: z.boolean().optional(),
  counts: deliveryCountsSchema,
  /** The counts by shard. Gateways' reports are merged per shard, because a shard's owner has newer counts than those committed. */
  shards: z.array(shardSchema).optional(),
});
export type OriginDelivery = z.infer<typeof originSchema>;

export const deviceOutcomeSchema = z.object({
  site: z.string(),
  device: z.string(),
  outcome: z.enum(['duplicates', 'rejected', 'dropped', 'overwritten']),
  /** An error code, or `RETRY` or `SAME_TIMESTAMP`. */
  code: z.string(),
  /** The latest error message. */
  reason: z.string(),
  count,
  lastMs: count,
});
export type DeviceOutcome = z.infer<typeof deviceOutcomeSchema>;

/** A loss of readings. An operator must acknowledge it again whenever it grows. */
export const deliveryGapSchema = z
  .object({
    /** The same on every gateway. */
    id: z.string(),
    node: z.string(),
    /** An error code. */
    cause: z.string(),
    /** Null if unknown, as after the loss of a disk. */
    count: count.nullable(),
    fromMs: count,
    toMs: count,
    /** Some of the affected devices, as site/device. */
    devices: z.array(z.string()),
    acknowledged: z.boolean(),
  })
  .meta({ id: 'Gap' });
export type DeliveryGap = z.infer<typeof deliveryGapSchema>;

/** One gateway's delivery accounting. `origins` (broker journals) covers all shards; `devices` and `replayed` only its own work. */
export const deliveryStatusSchema = z.object({
  origins: z.array(originSchema),
  devices: z.array(deviceOutcomeSchema),
  gaps: z.array(deliveryGapSchema),
  /** Rejected readings that a dead-letter replay stored. */
  replayed: count,
  /** The readings that those letters gave beyond one each. A message may hold several, or none, as a duplicate does. */
  replayedExtra: z.int().optional(),
  /** How many of the site's `suspect` readings have proved to be no retries, as far as this gateway knows. */
  clearedSuspects: count.optional(),
  /** By shard: the distinct sequence numbers that this gateway knows to be stored. */
  distinct: z.array(count).optional(),
});
export type DeliveryStatus = z.infer<typeof deliveryStatusSchema>;

export interface MeshDelivery
  extends Omit<DeliveryStatus, 'replayed' | 'replayedExtra' | 'clearedSuspects' | 'distinct'> {
  counts: DeliveryCounts;
  /** Whether a journal is lost or unreachable and not `recovered`, so that more may have been received than `counts` says. */
  unknown: boolean;
  /**
   * Device retries that `counts` includes under `stored` instead of `duplicates`. An upper bound for readings without
   * sequence numbers, if gateways have lost their record of seen sequence numbers, or if they have read a rolled-back journal again.
   */
  storedRetries: number;
}

/** Combines the views of a site's gateways; undefined if none reports one. */
export function meshDelivery(statuses: readonly { delivery?: DeliveryStatus | undefined }[]): MeshDelivery | undefined {
  const views = statuses.flatMap(({ delivery }) => delivery ?? []);
  if (views.length === 0) return undefined;
  const journals = journalsOf(views);
  const origins = journals.map(({ shards: _shards, ...origin }) => origin);
  const devices = merged(
    views.flatMap((view) => view.devices),
    ({ site, device, outcome, code }) => `${site}/${device}/${outcome}/${code}`,
    (one, other) => ({ ...(one.lastMs > other.lastMs ? one : other), count: one.count + other.count }),
  ).sort((one, other) => other.count - one.count);
  const gaps = merged(
    views.flatMap((view) => view.gaps),
    ({ id }) => id,
    mergeGaps,
  );
  const counts = sumDelivery(origins);
  for (const view of views) {
    const replayed = Math.min(view.replayed, counts.rejected);
    counts.rejected -= replayed;
    const extra = Math.max(-replayed, view.replayedExtra ?? 0);
    counts.stored += replayed + extra;
    counts.received += extra;
  }
  const unknown = origins.some(({ state, recovered }) => state !== 'up' && !recovered);
  return {
    counts,
    unknown,
    storedRetries: storedRetries(journals, views) + suspectsOf(statuses).open + recounted(journals),
    origins,
    devices,
    gaps,
  };
}

function journalsOf(views: readonly DeliveryStatus[]): OriginDelivery[] {
  return merged(
    views.flatMap((view) => view.origins),
    ({ broker, incarnation }) => `${broker}/${incarnation}`,
    mergeOrigins,
  );
}

/**
 * Estimates the device retries that were counted as stored: stored readings minus distinct sequence numbers. The store is not
 * queried, so that its losses are not mistaken for retries.
 */
function storedRetries(journals: readonly OriginDelivery[], views: readonly DeliveryStatus[]): number {
  const partitions = journals.flatMap(({ shards = [] }) => shards);
  let retries = 0;
  for (const [shard, parts] of Map.groupBy(partitions, (each) => each.shard)) {
    const sum = (name: 'stored' | 'uncertain'): number =>
      parts.reduce((total, { numbered }) => total + (numbered?.[name] ?? 0), 0);
    const distinct = Math.max(...views.map((view) => view.distinct?.[shard] ?? 0));
    retries += Math.max(0, Math.min(sum('stored') - distinct, sum('uncertain')));
  }
  return retries;
}

/**
 * The possible retries among the readings without sequence numbers: those that are still `open`, and those that a count of the store has
 * `cleared`. The suspects in one journal differ from each other, so a shard has at least that many points.
 */
export function suspectsOf(statuses: readonly { delivery?: DeliveryStatus | undefined }[]): {
  open: number;
  cleared: number;
} {
  const views = statuses.flatMap(({ delivery }) => delivery ?? []);
  const partitions = journalsOf(views).flatMap(({ shards = [] }) => shards);
  let total = 0;
  for (const parts of Map.groupBy(partitions, (each) => each.shard).values()) {
    const { stored, overwritten } = sumDelivery(parts);
    const each = parts.map(({ suspect = 0 }) => suspect);
    const all = each.reduce((sum, suspect) => sum + suspect, 0);
    total += Math.max(0, Math.min(all, stored - overwritten - Math.max(...each)));
  }
  const cleared = Math.max(0, ...views.map(({ clearedSuspects = 0 }) => clearedSuspects));
  return { open: Math.max(0, total - cleared), cleared };
}

/**
 * An upper bound on the stored readings that were counted twice. When a broker's journal is rolled back, the new journal takes over
 * messages (`carried`) from the previous, `lost` journal, which may already have counted their readings as stored.
 */
function recounted(journals: readonly OriginDelivery[]): number {
  const parts = journals.flatMap(({ broker, state, shards = [] }) =>
    shards.map((each) => ({ ...each, broker, state })),
  );
  let total = 0;
  for (const part of parts) {
    if (!part.carried) continue;
    const earlier = parts.filter(
      (each) => each !== part && each.state === 'lost' && each.broker === part.broker && each.shard === part.shard,
    );
    total += Math.min(part.carried, sumDelivery(earlier).stored);
  }
  return total;
}

export function sumDelivery(parts: readonly { counts: DeliveryCounts }[]): DeliveryCounts {
  const sum = { received: 0, stored: 0, queued: 0, duplicates: 0, rejected: 0, dropped: 0, overwritten: 0 };
  for (const key of Object.keys(sum) as (keyof DeliveryCounts)[])
    for (const { counts } of parts) sum[key] += counts[key];
  return sum;
}

function merged<T>(items: readonly T[], keyOf: (item: T) => string, merge: (one: T, other: T) => T): T[] {
  return [...Map.groupBy(items, keyOf).values()].map((group) => group.reduce(merge));
}

function mergeOrigins(one: OriginDelivery, other: OriginDelivery): OriginDelivery {
  const state = (['lost', 'up'] as const).find((each) => each === one.state || each === other.state) ?? 'unreachable';
  // Ranks two gateways' counts by how far along they are. For a lost journal, fewer drops rank higher, because a gateway counts
  // every message that it has not seen consumed as dropped.
  const progress = ({ received, stored, duplicates, rejected, dropped }: DeliveryCounts): number =>
    received + stored + duplicates + rejected + (state === 'lost' ? -dropped / 2 : dropped / 2);
  const furthest = <T extends { counts: DeliveryCounts }>(a: T, b: T): T =>
    progress(b.counts) > progress(a.counts) ? b : a;
  const recovered = state === 'up' ? undefined : one.recovered || (other.recovered ?? one.recovered);
  if (one.shards === undefined || other.shards === undefined) return { ...furthest(one, other), state, recovered };
  const shards = merged([...one.shards, ...other.shards], ({ shard }) => String(shard), furthest);
  return { ...one, state, recovered, shards, counts: sumDelivery(shards) };
}

function mergeGaps(one: DeliveryGap, other: DeliveryGap): DeliveryGap {
  const fromMs = Math.min(one.fromMs, other.fromMs);
  if (one.count === other.count) return { ...one, fromMs, acknowledged: one.acknowledged || other.acknowledged };
  return (one.count ?? 0) > (other.count ?? 0) ? one : other;
}
