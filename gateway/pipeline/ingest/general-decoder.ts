import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import {
  assertPayloadSize,
  type ClockEra,
  checkStamp,
  countWork,
  type DecodeOptions,
  type DeviceUpdate,
  decodeMessage,
  deviceKey,
  deviceMetaSchema,
  identityOf,
  MESH_ROOT,
  type MeshTopic,
  memoryLossSchema,
  meshTopic,
  type NormalReading,
  parseMeshTopic,
  READING_LIMITS,
  type StampedReading,
  shardOf,
  storedMetrics,
} from '../../../core/protocol/index.ts';
import { FLAGS } from '../../series/index.ts';
import { type EditFilter, NO_EDITS } from '../edit-filter.ts';
import { isOnEarlierClock } from '../retime/index.ts';
import type { BatchBuilder } from './batch-builder.ts';
import type { Arrival, DecoderOptions, Source } from './decoder-types.ts';
import type { NameResolver } from './name-resolver.ts';
import { parseWith, reportOf, unnumbered } from './reports.ts';
import { sourceFlags } from './source-flags.ts';

/**
 * A message with more than `invalidMax` invalid readings is processed `perSlice` readings at a time, so that rejecting them does not block
 * the event loop. Other messages are not split, since each slice may need its own store query to detect overwritten points.
 */
const LONG_LIST = { invalidMax: 1_000, perSlice: 100 };

interface Updates {
  all: DeviceUpdate[];
  from: number;
  to: number;
  /** Each device's newest timestamp so far. */
  newestMs: Map<string, number> | undefined;
}

export const TIE_BREAKS = 1_000_000;
/**
 * The step between the tie breaks (sub-millisecond timestamp digits) of one message's readings. Consecutive messages have consecutive tie
 * breaks, so a step of 101 avoids collisions with the next 100 messages.
 */
const READING_STRIDE = 101;
const REMOVALS_MAX = 1_000;
/** The fixed cost that `countWork` is charged for each message and each reading. For scale, one payload byte costs 1. */
const ITEM_WORK = 100;

/**
 * Decodes any message into the builder's batch, or rejects it. This is the slow path, for messages that match no layout cached in `Plans`.
 */
export class GeneralDecoder {
  readonly counters = { received: 0, refused: 0 };
  readonly #options: DecoderOptions;
  readonly #decoding: DecodeOptions;
  readonly #names: NameResolver;
  readonly #builder: BatchBuilder;
  readonly #edits: EditFilter;
  /** When each device was removed. Another broker's feed may still deliver earlier readings, which must not bring it back. */
  readonly #removedMs = new Map<string, number>();

  constructor(options: DecoderOptions, decoding: DecodeOptions, names: NameResolver, builder: BatchBuilder) {
    this.#options = options;
    this.#decoding = decoding;
    this.#names = names;
    this.#builder = builder;
    this.#edits = options.filter ?? NO_EDITS;
  }

  /** Returns the message's device update if it produced exactly one. */
  decode(arrival: Arrival): DeviceUpdate | undefined {
    const topic = parseMeshTopic(arrival.topic);
    const isBackfill = topic?.kind === 'backfill';
    countWork(ITEM_WORK + arrival.topic.length + arrival.payload.length);
    // Only messages that may have been read before need the crash guard, since one that crashes the process is read again after the
    // restart.
    const guard =
      arrival.mayBeReplay || arrival.receivedMs < (arrival.resumedMs ?? 0) ? this.#options.guard : undefined;
    const { batch, refusals } = this.#builder.decoded;
    const [taken, refused] = [batch.count, refusals.length];
    try {
      guard?.enter(`${arrival.receivedMs} ${arrival.tieBreak}`);
      if (topic === undefined || topic.kind === 'state' || isBackfill) return this.#decodeUpdates(arrival, isBackfill);
      this.#names.assertLocal(topic);
      if (!this.#options.isLiveOnly) this.#decodeOther(topic, arrival);
    } catch (error) {
      this.#refuse(topic, arrival, error);
    } finally {
      const isFuture = batch.count === taken && refusals[refused]?.error.code === 'READING_STAMP_FUTURE';
      if (isFuture && !isBackfill && arrival.shard !== undefined) this.#options.onFuture?.(arrival);
      guard?.leave();
    }
    return undefined;
  }

  /** Rejects a message after any decoding failure, since a retry would fail again and block its broker's feed. */
  #refuse(source: Source | undefined, arrival: Arrival, cause: unknown): void {
    const { topic, payload, receivedMs, tieBreak, era, account, counts, afterEdit = this.#edits.latestId } = arrival;
    const firstMs = arrival.firstMs === receivedMs ? undefined : arrival.firstMs;
    const error =
      cause instanceof LatticeError ? cause : new LatticeError('READING_SCHEMA', messageOf(cause), { cause });
    const isCounted = counts !== undefined;
    this.counters.refused++;
    if (isCounted) counts.rejected++;
    const { refusals } = this.#builder.decoded;
    refusals.push({ topic, payload, receivedMs, firstMs, tieBreak, era, account, afterEdit, source, error, isCounted });
    const identity = parseMeshTopic(topic)?.kind === 'state' ? identityOf(payload) : undefined;
    if (source === undefined || identity === undefined) return;
    if (this.#decoding.placeOf?.(source, arrival) !== source.device) return;
    const { site, device } = source;
    const { boot, seq } = identity;
    const isRenamed = this.#names.nameOf(source) !== undefined;
    if (isRenamed) this.#options.dedupIndex.noteRenamed({ site, device, boot, seq });
    if (isRenamed || this.#options.dedupIndex.has({ site, device, boot, seq })) return;
    // Records the rejected reading's sequence number as a gap (a loss with a known cause), so that it does not count as an unexplained
    // loss.
    const gap = { boot, fromSeq: seq, toSeq: seq, cause: error.code };
    this.#builder.decoded.records.push({ type: 'gap', site, device, atMs: receivedMs, gap });
  }

  #decodeOther(given: MeshTopic, arrival: Arrival): void {
    const own = given.kind === 'linkgap' ? undefined : this.#decoding.placeOf?.(given, arrival);
    const topic = { ...given, device: own ?? given.device };
    const { payload, receivedMs } = arrival;
    const name = this.#names.nameOf(topic, arrival.afterEdit);
    const [site, device] = [topic.site, name ?? topic.device];
    const { registry } = this.#options;
    switch (topic.kind) {
      case 'availability': {
        const text = Buffer.from(payload).toString('utf8');
        if (text === 'online' || text === 'offline') registry.noteAvailability(site, device, text);
        else if (text !== '')
          throw new LatticeError('READING_SCHEMA', 'availability is neither "online" nor "offline".');
        return;
      }
      case 'meta':
        assertPayloadSize(payload);
        // An empty payload clears a retained message.
        if (payload.byteLength > 0) registry.noteMeta(site, device, parseWith(deviceMetaSchema, payload));
        return;
      case 'removed':
        if (this.#removedMs.size >= REMOVALS_MAX) this.#removedMs.clear();
        this.#removedMs.set(deviceKey(site, device), receivedMs);
        registry.remove(site, device);
        this.#options.claims?.release(topic);
        return;
      default: {
        const loss = topic.kind === 'gap' ? tryParseJson(payload, memoryLossSchema) : undefined;
        if (loss !== undefined) this.#options.onMemoryLoss?.(site, device, loss, Math.round(receivedMs));
        const record = loss === undefined ? reportOf(topic, arrival) : undefined;
        if (record?.type === 'health' && record.health.kind === 'broker')
          this.#options.onBrokerHealth?.(site, record.health);
        if (record?.type === 'gap' && name !== undefined)
          this.#options.dedupIndex.noteRenamed(
            { ...topic, boot: record.gap.boot, seq: record.gap.fromSeq },
            record.gap.toSeq,
          );
        if (record !== undefined)
          this.#builder.decoded.records.push(
            name === undefined && device === given.device ? record : unnumbered(record, device),
          );
      }
    }
  }

  /** Handles updates one by one, so that a rejected reading does not affect the others. */
  #decodeUpdates(message: Arrival, isBackfill: boolean): DeviceUpdate | undefined {
    if (message.slice?.resumed === undefined) this.counters.received++;
    // After the broker's clock steps back, devices that had synchronized with it send future timestamps for a while. Infinity disables the
    // decoder's check for those; `#checkFuture`, which allows for the step, is used instead.
    this.#decoding.nowMs = isSetBack(message.era) ? Number.POSITIVE_INFINITY : this.#builder.nowMs;
    const { all: updates, from, to, newestMs } = this.#updatesOf(message);
    for (let at = from; at < to; at++) {
      const update = updates[at] as DeviceUpdate;
      const arrival = at === 0 ? message : { ...message, tieBreak: message.tieBreak + at * READING_STRIDE };
      if (update.input !== undefined && update.site === this.#decoding.site)
        update.device = this.#options.names?.distinct(update.device) ?? update.device;
      if (message.isUndated && update.reading) {
        // A decoder or codec may have filled in the receive time.
        const { tsMs = message.receivedMs, isTimeRelative } = update.reading;
        if (tsMs === message.receivedMs || isTimeRelative) update.reading = undefined;
        else update.reading.timing = 'history';
      }
      const tsMs = update.reading?.tsMs ?? message.firstMs ?? message.receivedMs;
      const isOlder = update.reading?.tsMs !== undefined && tsMs < (newestMs?.get(update.device) ?? 0);
      if (!isOlder && update.reading !== undefined) newestMs?.set(update.device, tsMs);
      try {
        this.#names.place(update, arrival);
        this.#names.assertLocal(update);
        const name = this.#names.nameOf(update, arrival.afterEdit);
        const named = name === undefined ? update : { ...update, device: name, ownName: update.device };
        if (update.isRepeat) this.#builder.noteRepeat(named, arrival);
        else this.#takeUpdate(named, arrival, isBackfill || isOlder);
      } catch (error) {
        this.#refuse(update, updates.length > 1 || isBackfill ? partOf(arrival, update) : arrival, error);
      }
    }
    return updates.length === 1 ? updates[0] : undefined;
  }

  /**
   * Decodes a message into updates, or resumes a long list of them; `from` and `to` select those to process in this call. The list is empty
   * while a backfill message is only partly decoded.
   */
  #updatesOf(message: Arrival): Updates {
    // Splits a long list only on Lattice's own topics. A third-party format's decoder may return some updates and pause, and then needs
    // `slice.rest` for its own remaining work.
    const slice = message.topic.startsWith(`${MESH_ROOT}/`) ? message.slice : undefined;
    let updates = slice?.resumed && 'all' in slice.resumed ? (slice.resumed as Updates) : undefined;
    if (updates === undefined) {
      const all = decodeMessage(asFirstReceived(message), this.#decoding);
      countWork(ITEM_WORK * all.length);
      this.counters.received += Math.max(0, all.length - 1);
      const to = slice && all.filter(({ error }) => error).length > LONG_LIST.invalidMax ? 0 : all.length;
      updates = { all, from: 0, to, newestMs: all.length > 1 ? new Map() : undefined };
    }
    const { all, to } = updates;
    if (slice !== undefined && to < all.length)
      slice.rest = { ...updates, from: to, to: Math.min(all.length, to + LONG_LIST.perSlice) };
    return updates;
  }

  /** `isHistory`: the reading describes the device at its timestamp, not at its receipt. */
  #takeUpdate(update: DeviceUpdate, arrival: Arrival, isHistory: boolean): void {
    const { site, device, reading: parsed } = update;
    const { registry } = this.#options;
    if (
      this.#options.isLiveOnly &&
      !isHistory &&
      parsed?.tsMs !== undefined &&
      parsed.tsMs > arrival.receivedMs + READING_LIMITS.futureMsMax
    )
      parsed.tsMs = arrival.receivedMs;
    if (parsed !== undefined && isSetBack(arrival.era)) this.#checkFuture(parsed, arrival.receivedMs, arrival.era);
    const isRemoved =
      this.#removedMs.size > 0 && arrival.receivedMs < (this.#removedMs.get(deviceKey(site, device)) ?? 0);
    if (!isRemoved) registry.noteUpdate?.(update, arrival);
    if (update.error !== undefined) throw update.error;
    if (parsed === undefined) return;
    const reading = stamped(update, parsed, arrival);
    reading.metrics = storedMetrics(parsed);
    const row = this.#options.table.rowOf(site, device);
    const shape = row.shapeOf(reading.metrics, Object.keys(parsed.metrics).length, parsed.unavailable);
    shape.units = parsed.units;
    if (parsed.raws !== undefined) {
      shape.rawOf = Object.keys(parsed.raws);
      shape.reasons = new Map(shape.rawOf.map((name) => [name, '']));
    }
    const flags =
      (isHistory || parsed.timing === 'history' ? FLAGS.history : arrival.isLive ? FLAGS.live : 0) |
      (parsed.timing === 'unheard' ? FLAGS.unheard : 0) |
      (arrival.shard === undefined ? 0 : FLAGS.fed) |
      (arrival.isInherited ? FLAGS.inherited : 0) |
      (parsed.tsMs === undefined || parsed.isTimeRelative ? FLAGS.receiveTimed : 0) |
      sourceFlags(arrival.topic, update, parsed) |
      (isRemoved ? FLAGS.removed : 0);
    const { batch } = this.#builder.decoded;
    const index = batch.append(shape, reading, arrival.receivedMs, flags);
    try {
      this.#builder.applyStages(
        index,
        arrival.era,
        this.#names.formerKey(site, update.ownName ?? device, arrival.afterEdit),
      );
      this.#builder.noteReceipt(index, arrival.afterEdit, update.ownName ?? device);
      this.#builder.noteLive();
    } catch (error) {
      batch.pop();
      throw error;
    }
    if (this.#options.isLiveOnly) this.#options.onUnstored?.(batch, index);
    else this.#builder.takeReading(index, arrival.era, arrival.mayBeReplay, arrival);
  }

  #checkFuture({ tsMs, timeQuality, seq, boot }: NormalReading, receivedMs: number, era: ClockEra): void {
    if (tsMs === undefined || isOnEarlierClock({ tsMs, timeQuality, seq, boot }, receivedMs, era)) return;
    checkStamp(tsMs, Math.max(receivedMs, this.#builder.nowMs));
  }
}

/** Substitutes the time at which the message reached its first broker, since decoders resolve missing, relative and local times by it. */
function asFirstReceived(arrival: Arrival): Arrival {
  const { receivedMs, firstMs = receivedMs } = arrival;
  return firstMs === receivedMs ? arrival : { ...arrival, receivedMs: firstMs, arrivedMs: receivedMs };
}

function isSetBack(era: ClockEra | undefined): era is ClockEra {
  return (era?.stepMs ?? 0) < 0;
}

/**
 * Builds the reading to store, with its timestamp and sub-millisecond digits (`tieBreak`). Throws READING_SCHEMA if no field is left, as
 * when all of them exceeded a limit on field names.
 */
function stamped(
  { site, device, ownName, input }: DeviceUpdate,
  parsed: NormalReading,
  arrival: Arrival,
): StampedReading {
  const { tsMs = arrival.firstMs ?? arrival.receivedMs, seq, boot, timeQuality, metrics } = parsed;
  const issue = parsed.issues?.at(-1);
  if (issue !== undefined && parsed.unavailable === undefined && Object.keys(metrics).length === 0) {
    throw new LatticeError('READING_SCHEMA', `${issue.field} ${issue.reason}.`);
  }
  const hasIdentity = seq === undefined ? parsed.isKeyedByTime && timeQuality !== 'none' : parsed.tsMs !== undefined;
  const tieBreak = hasIdentity ? undefined : arrival.tieBreak % TIE_BREAKS;
  const shard = input !== undefined ? arrival.shard : ownName === undefined ? undefined : shardOf(site, ownName);
  return { site, device, boot, seq, tsMs, timeQuality, tieBreak, metrics, shard };
}

/** Repackages one reading of a message as its own message, so that replaying its dead letter does not store the others again. */
function partOf(arrival: Arrival, { site, device, toPayload }: DeviceUpdate): Arrival {
  return { ...arrival, topic: meshTopic(site, device, 'state'), payload: Buffer.from(toPayload?.() ?? '{}') };
}
