import { isDeepStrictEqual } from 'node:util';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { NO_RULES, type RuledMessage, RuleHistory } from '../../../core/inputs/index.ts';
import {
  assertPayloadSize,
  type BrokerHealth,
  type ClockEra,
  cachedHealth,
  checkStamp,
  countWork,
  type DecodeOptions,
  type DeviceUpdate,
  decodeMessage,
  deviceKey,
  deviceMetaSchema,
  fnv1a,
  gapSchema,
  healthSchema,
  type InputMessage,
  identityOf,
  LOCAL_SOURCE,
  linkGapSchema,
  MESH_ROOT,
  type MeshTopic,
  meshTopic,
  type NormalReading,
  offDelayTopic,
  parseMeshTopic,
  type StampedReading,
  shardOf,
  sourceOfAccount,
  storedMetrics,
} from '../../../core/protocol/index.ts';
import { DISAGREEMENT_MS } from '../../../core/time/index.ts';
import type { DeviceRegistry } from '../../devices/registry/index.ts';
import { FLAGS, NONE, ReadingBatch, type SeriesTable, type Shape, type Stage } from '../../series/index.ts';
import type { DedupIndex, Outcomes } from '../accounting/index.ts';
import type { Readable } from '../buffer/index.ts';
import { type EditFilter, NO_EDITS } from '../edit-filter.ts';
import { eraKey, eraOf, isOnEarlierClock, type Taken } from '../retime/index.ts';
import type { Appendable } from './appender.ts';
import { Classifier, isBeyondMemory, isTracked, type Verdict } from './classifier.ts';
import type { CrashGuard } from './crash-guard.ts';
import type { Fetched, ShardProgress } from './fetched.ts';
import type { NameClaims } from './name-claims.ts';
import { Plans, Scanner } from './plans/index.ts';
import { sourceFlags } from './source-flags.ts';

type Counting = Pick<Arrival, 'counts' | 'resumedMs'>;
type Source = Pick<DeviceUpdate, 'site' | 'device'>;

/** A received message with its receive time and identity, which alone determine the points that it produces. */
export interface Arrival extends RuledMessage {
  /** The shard of the broker's feed on which the message arrived. */
  shard?: number;
  /** The broker whose feed brought it. */
  origin?: string;
  /** The clock era (the period between two clock steps) of `receivedMs`; undefined if the broker's clock is trusted. */
  era?: ClockEra | undefined;
  /** The id of the last edit (deletion, rename or merge) before the message arrived. Default: the latest one. */
  afterEdit?: string | undefined;
  /** The sub-millisecond digits for a reading without a timestamp, modulo 1,000,000. */
  tieBreak: number;
  /**
   * Whether the message is recent rather than from a backlog, and so shows the device's present state even if the clock was set
   * back.
   */
  isLive: boolean;
  /** Whether another gateway owned the message's shard when the broker received the message. */
  isInherited: boolean;
  mayBeReplay: boolean;
  /** When the shard was resumed from a committed cursor, as after a failover. The dedup index may lack readings from before then. */
  resumedMs?: number | undefined;
  /** The counters for the message's outcomes; undefined for a message from outside the feed. */
  counts: Outcomes | undefined;
}

export interface Refusal extends InputMessage {
  tieBreak: number;
  era?: ClockEra | undefined;
  afterEdit?: string;
  /** Undefined if the message names no valid device. */
  source?: Source | undefined;
  error: LatticeError;
  /** Whether it counts as a rejected reading. */
  isCounted: boolean;
}

export interface Decoded extends Appendable, Taken {
  refusals: Refusal[];
  /** Readings that count as new, but may overwrite a stored point. */
  old: { index: number; counts: Outcomes }[];
  /** Readings that count as overwrites, although the earlier point may have been deleted. */
  repeated: Decoded['old'];
  /** Where the next slice of the fetched batch begins; undefined after the last. */
  next?: Pick<Slice, 'from' | 'resumed'>;
}

const SLICE_CAPACITY = 512;
/** A message with more invalid readings than this is taken in slices. Others stay whole, and so need only one overwrite lookup. */
const LONG_LIST = { invalidMax: 1_000, perSlice: 100 };

interface Updates {
  all: DeviceUpdate[];
  from: number;
  to: number;
  /** Each device's newest timestamp so far. */
  newestMs: Map<string, number> | undefined;
}

interface Slice {
  from?: number;
  /** The remaining work of the first message, if its decoder paused. */
  resumed?: Iterator<unknown>;
  workMax?: number;
  usesPlans?: boolean;
}

export interface DecodedMessage {
  records: Readable[];
  refusals: Refusal[];
  duplicates: StampedReading[];
}

/** Hooks through which `lattice trace` follows messages. */
export interface IntakeObserver {
  readonly isTracing: boolean;
  /** Called only while `isTracing`. */
  decoded(arrival: Arrival, message: DecodedMessage): void;
  buffered(record: Readable, position: number): void;
}

export interface DecoderOptions {
  observer?: IntakeObserver;
  guard?: CrashGuard | undefined;
  onBrokerHealth?: (site: string, health: BrokerHealth) => void;
  /** Messages under such a site's name are rejected. */
  isRemoteSite?: ((site: string) => boolean) | undefined;
  table: SeriesTable;
  dedupIndex: DedupIndex;
  /** The present names of renamed devices; `nameOf` is undefined for any other. `revision` changes with them. */
  names?:
    | {
        revision: number;
        nameOf(own: string): string | undefined;
        isRenamed(name: string): boolean;
        ownName(name: string): string;
        distinct(name: string): string;
      }
    | undefined;
  claims?: NameClaims | undefined;
  filter?: EditFilter | undefined;
  /** Default: only Lattice's own topics, in UTC. */
  decoding?: DecodeOptions;
  /** Applied to each reading, in this order. */
  stages?: readonly Stage[];
  /** Receives the devices' live state, in message order. */
  registry: Pick<DeviceRegistry, 'noteAvailability' | 'noteMeta' | 'remove'> & {
    /** Called before `noteBatch`. Removes the reading's fields that exceed a limit on field names, and records an issue for each. */
    noteUpdate?: (update: DeviceUpdate, arrival: Arrival) => void;
    /**
     * Must not keep the batch, since a duplicate is removed from it afterwards. A reading that may have new field names is passed
     * alone, and is rejected if this throws READING_SCHEMA.
     */
    noteBatch: (batch: ReadingBatch, from: number, to: number) => void;
  };
  onRepeated?: (source: Source, verdict: 'duplicate' | 'overwrite') => void;
}

const TIE_BREAKS = 1_000_000;
/**
 * The step between the tie breaks (sub-millisecond timestamp digits) of one message's readings, so that they do not collide with
 * those of the next 100 messages.
 */
const READING_STRIDE = 101;
const REMOVALS_MAX = 1_000;
/** The general decoder's cost for a message or a reading, in the units of `spend`. */
const ITEM_WORK = 100;
const NO_STAGES: readonly Stage[] = [];
const NO_HISTORY = new RuleHistory();

export class Decoder {
  readonly counters = { received: 0, refused: 0 };
  /** The input rules added at run time, as last reported by a broker. Dead letters are replayed under these rules. */
  addedRules = NO_RULES;
  /** The rules for which the cached plans were built. */
  #planRules = NO_RULES;
  #planNames: number | undefined;
  #planClaims = 0;
  readonly #options: DecoderOptions;
  readonly #classifier: Classifier;
  readonly #plans: Plans;
  /** When each device was removed. Another broker's feed may still deliver earlier readings, which must not bring it back. */
  readonly #removedMs = new Map<string, number>();
  #decoded = emptyDecoded(0);
  readonly #decoding: DecodeOptions;
  readonly #edits: EditFilter;
  #nowMs = 0;
  /** The batch's readings below this index have been passed to the device registry. */
  #noted = 0;
  /** The current message's duplicates, collected only during a trace. */
  #duplicates: StampedReading[] | undefined;

  constructor(options: DecoderOptions) {
    this.#options = options;
    this.#edits = options.filter ?? NO_EDITS;
    this.#decoding = { site: '', timeZone: 'UTC', ...options.decoding };
    this.#decoding.keepsMarker = (update, field, { receivedMs, era, afterEdit }: InputMessage & Partial<Arrival>) => {
      const key =
        this.#formerKey(update.site, update.device, afterEdit) ??
        deviceKey(update.site, this.#nameOf(update) ?? update.device);
      const atMs = receivedMs + (era?.offsetsMs.at(-1) ?? 0);
      return options.stages?.some((stage) => stage.keepsMarker?.(key, field, atMs)) === true;
    };
    this.#decoding.placeOf = (named, message) => options.claims?.place(named, message, false) ?? named.device;
    this.#classifier = new Classifier(options.dedupIndex, options.table);
    this.#plans = new Plans(this.#decoding);
  }

  /** Clears the shards' duplicate-detection state, and all plans. Call it before their messages may be read from the feed again. */
  forget(shards: ReadonlySet<number>): void {
    this.#classifier.forget(shards);
    this.#plans.clear();
  }

  /**
   * Decodes one message. A timestamp counts as future only if ahead of both `nowMs` and the receive time, as a broker's clock may
   * lag.
   */
  decode(arrival: Arrival, nowMs: number): Decoded {
    const decoded = this.#begin(1, nowMs);
    this.#decodeOne({ addedRules: this.addedRules, ...arrival });
    return decoded;
  }

  /** Decodes a batch until `workMax` is spent. Uses a message's cached plan, or else the general decoder, which may build one. */
  decodeFetched(fetched: Fetched, nowMs: number, slice: Slice = {}): Decoded {
    const { from = 0, resumed, workMax = Infinity, usesPlans = true } = slice;
    const { origin, messages, eras, rules = NO_HISTORY, shards, backlogEndMs } = fetched;
    const workEnd = countWork() + workMax;
    // Later slices tend to be short, and their columns can grow.
    const decoded = this.#begin(from === 0 ? messages.length : SLICE_CAPACITY, nowMs);
    const { batch } = decoded;
    const observer = this.#options.observer?.isTracing ? this.#options.observer : undefined;
    const scanner = new Scanner(messages.bytes);
    const salt = fnv1a(origin);
    this.addedRules = rules.latest;
    const { names } = this.#options;
    if (names?.revision !== this.#planNames) this.#plans.clear();
    this.#planNames = names?.revision;
    this.#followClaims();
    const hasEdits = this.#edits.latestId !== '';
    const orders: ReturnType<EditFilter['orderIn']>[] = [];
    for (const era of (hasEdits && eras) || [])
      orders[era.tag] = this.#edits.orderIn(eraKey(era), era === eras?.at(-1) ? nowMs + DISAGREEMENT_MS : undefined);
    for (let at = from; at < messages.length; at++) {
      const shard = messages.shard[at] as number;
      const { counts, replayEnd, inheritedEnd, resumedMs } = shards[shard] as ShardProgress;
      const receivedMs = messages.receivedMs[at] as number;
      const era = eraOf(eras, messages.eraTag[at], receivedMs);
      const tieBreak = salt + (messages.sequence[at] as number);
      const isLive = receivedMs > backlogEndMs;
      const isInherited = (messages.offset[at] as number) < inheritedEnd;
      const mayBeReplay = (messages.offset[at] as number) < replayEnd;
      const addedRules = rules.at(messages.sequence[at] as number);
      if (addedRules !== this.#planRules) {
        if (!isDeepStrictEqual(addedRules, this.#planRules)) this.#plans.clear();
        this.#planRules = addedRules;
      }
      const index = batch.count;
      const afterEdit = hasEdits ? orders[messages.eraTag[at] as number]?.(receivedMs) : undefined;
      // A message from before a merge may have another name than the device's later ones, so it has no plan.
      const mayPlan = usesPlans && observer === undefined && afterEdit === undefined;
      const isPlanned = mayPlan && this.#plans.read(scanner, messages, at, batch, nowMs);
      if (isPlanned && this.#isRemote((batch.shapes[index] as Shape).device)) batch.pop();
      else if (isPlanned) {
        this.counters.received++;
        if (batch.tieBreak[index] !== NONE) batch.tieBreak[index] = tieBreak % TIE_BREAKS;
        batch.flags[index] =
          (batch.flags[index] as number) | FLAGS.fed | (isLive ? FLAGS.live : 0) | (isInherited ? FLAGS.inherited : 0);
        this.#applyStages(index, era);
        if (hasEdits) this.#noteReceipt(index);
        this.#takeReading(index, era, mayBeReplay, shards[shard] as ShardProgress);
        continue;
      }
      if (countWork() > workEnd) decoded.next = { from: at };
      if (decoded.next !== undefined) break;
      this.#noteLive();
      const arrival: Arrival = {
        topic: messages.topic(at),
        payload: messages.payload(at),
        receivedMs,
        account: messages.accounts[messages.account[at] as number] as string,
        addedRules,
        shard,
        origin,
        era,
        afterEdit,
        tieBreak,
        isLive,
        isInherited,
        mayBeReplay,
        resumedMs,
        counts,
        slice: undefined,
      };
      // A trace that starts between a message's slices must not decode it again.
      if (observer !== undefined && (at > from || resumed === undefined)) {
        observer.decoded(arrival, this.#decodeTraced(arrival));
        continue;
      }
      arrival.slice = { resumed: at === from ? resumed : undefined };
      const update = this.#decodeOne(arrival);
      this.#followClaims();
      if (arrival.slice.rest !== undefined) {
        decoded.next = { from: at, resumed: arrival.slice.rest };
        break;
      }
      if (update && batch.count > index && mayPlan)
        this.#plans.learn(scanner, messages, at, batch, { message: arrival, update });
    }
    this.#options.guard?.close();
    this.#noteLive();
    return decoded;
  }

  #followClaims(): void {
    const revision = this.#options.claims?.revision ?? 0;
    if (revision !== this.#planClaims) this.#plans.clear();
    this.#planClaims = revision;
  }

  /** Gives the update a separate name if its own belongs to another source. */
  #place(update: DeviceUpdate, arrival: Arrival): void {
    const { topic, payload, account } = arrival;
    const timersOf = payload.length === 0 && topic.split('/')[3];
    const isOffDelay = timersOf && topic === offDelayTopic(update.site, timersOf);
    const message = isOffDelay ? { ...arrival, account: timersOf, isOffDelay } : arrival;
    const device = this.#options.claims?.place(update, message) ?? update.device;
    if (device === update.device) return;
    if (update.input === undefined) this.#options.claims?.onSeparated({ site: update.site, device: update.device });
    // A command to a bridged device's address would switch the device that has the name, unless the two were merged.
    const isMerged = this.#nameOf({ site: update.site, device }) === update.device;
    if (sourceOfAccount(account) !== LOCAL_SOURCE && !isMerged) update.address = undefined;
    Object.assign(update, { device, input: update.input ?? 'lattice' });
  }

  /** A message from before a rename or merge goes where its device's history of that time went. */
  #nameOf({ site, device: own }: Source, after?: string): string | undefined {
    if (site !== this.#decoding.site) return undefined;
    const present = this.#options.names?.nameOf(own);
    if (after === undefined) return present;
    const name = this.#edits.namesOf({ after, device: this.#edits.namesAfter(after).get(own) ?? own }).at(-1);
    return name === own && present === undefined ? undefined : name;
  }

  /** Gives a reading a receipt if it arrived before an edit, or after one that would otherwise be applied to it. */
  #noteReceipt(index: number, after?: string, own = ''): void {
    const { batch } = this.#decoded;
    const edits = this.#edits;
    const row = (batch.shapes[index] as Shape).device;
    const isUnordered = after === undefined && batch.has(index, FLAGS.history) && edits.isCutOff();
    if (
      !(after === undefined && !isUnordered ? edits.concerns(row, batch.tsMs[index] as number) : edits.appliesTo(row))
    )
      return;
    const device = after === undefined ? row.device : (edits.namesAfter(after).get(own) ?? own);
    const receivedMs = isUnordered ? Math.floor(batch.receivedMs[index] as number) : undefined;
    batch.setReceipt(index, { after: after ?? edits.latestId, device, receivedMs });
    if (after !== undefined && edits.losesValues(batch.reading(index)))
      batch.flags[index] = (batch.flags[index] as number) | FLAGS.removed;
  }

  #begin(capacity: number, nowMs: number): Decoded {
    this.#decoded = emptyDecoded(capacity);
    this.#nowMs = nowMs;
    this.#noted = 0;
    return this.#decoded;
  }

  #noteLive(): void {
    const { batch } = this.#decoded;
    if (this.#noted < batch.count) this.#options.registry.noteBatch(batch, this.#noted, batch.count);
    this.#noted = batch.count;
  }

  #decodeTraced(arrival: Arrival): DecodedMessage {
    const { batch, records, refusals } = this.#decoded;
    const before = { readings: batch.count, records: records.length, refusals: refusals.length };
    const duplicates: StampedReading[] = [];
    this.#duplicates = duplicates;
    this.#decodeOne(arrival);
    this.#duplicates = undefined;
    const added = records.slice(before.records);
    this.#decoded.traced ??= new Map();
    for (let index = before.readings; index < batch.count; index++) {
      const record = { type: 'reading', reading: batch.reading(index) } as const;
      this.#decoded.traced.set(index, record);
      added.push(record);
    }
    return { records: added, refusals: refusals.slice(before.refusals), duplicates };
  }

  /** Decodes a message with the general decoder. Returns its device update if it produced exactly one. */
  #decodeOne(arrival: Arrival): DeviceUpdate | undefined {
    const topic = parseMeshTopic(arrival.topic);
    const isBackfill = topic?.kind === 'backfill';
    countWork(ITEM_WORK + arrival.topic.length + arrival.payload.length);
    // A message that crashed the process is read again after the restart, so newer ones need no guard.
    const guard =
      arrival.mayBeReplay || arrival.receivedMs < (arrival.resumedMs ?? 0) ? this.#options.guard : undefined;
    try {
      guard?.enter(`${arrival.receivedMs} ${arrival.tieBreak}`);
      if (topic === undefined || topic.kind === 'state' || isBackfill) return this.#decodeUpdates(arrival, isBackfill);
      this.#assertLocal(topic);
      this.#decodeOther(topic, arrival);
    } catch (error) {
      this.#refuse(topic, arrival, error);
    } finally {
      guard?.leave();
    }
    return undefined;
  }

  /** Rejects a message after any decoding failure, since a retry would fail again and block its broker's feed. */
  #refuse(source: Source | undefined, arrival: Arrival, cause: unknown): void {
    const { topic, payload, receivedMs, tieBreak, era, account, counts, afterEdit = this.#edits.latestId } = arrival;
    const error =
      cause instanceof LatticeError ? cause : new LatticeError('READING_SCHEMA', messageOf(cause), { cause });
    const isCounted = counts !== undefined;
    this.counters.refused++;
    if (isCounted) counts.rejected++;
    const { refusals } = this.#decoded;
    refusals.push({ topic, payload, receivedMs, tieBreak, era, account, afterEdit, source, error, isCounted });
    const identity = parseMeshTopic(topic)?.kind === 'state' ? identityOf(payload) : undefined;
    if (source === undefined || identity === undefined) return;
    if (this.#decoding.placeOf?.(source, arrival) !== source.device) return;
    const { site, device } = source;
    const { boot, seq } = identity;
    const isRenamed = this.#nameOf(source) !== undefined;
    if (isRenamed) this.#options.dedupIndex.noteRenamed({ site, device, boot, seq });
    if (isRenamed || this.#options.dedupIndex.has({ site, device, boot, seq })) return;
    // Declares the rejected reading's sequence number as a gap, so that it is not counted as missing.
    const gap = { boot, fromSeq: seq, toSeq: seq, cause: error.code };
    this.#decoded.records.push({ type: 'gap', site, device, atMs: receivedMs, gap });
  }

  #decodeOther(given: MeshTopic, arrival: Arrival): void {
    const own = given.kind === 'linkgap' ? undefined : this.#decoding.placeOf?.(given, arrival);
    const topic = { ...given, device: own ?? given.device };
    const { payload, receivedMs } = arrival;
    const name = this.#nameOf(topic, arrival.afterEdit);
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
        const record = reportOf(topic, arrival);
        if (record?.type === 'health' && record.health.kind === 'broker')
          this.#options.onBrokerHealth?.(site, record.health);
        if (record?.type === 'gap' && name !== undefined)
          this.#options.dedupIndex.noteRenamed(
            { ...topic, boot: record.gap.boot, seq: record.gap.fromSeq },
            record.gap.toSeq,
          );
        if (record !== undefined)
          this.#decoded.records.push(
            name === undefined && device === given.device ? record : unnumbered(record, device),
          );
      }
    }
  }

  /** Handles updates one by one, so that a rejected reading does not affect the others. */
  #decodeUpdates(message: Arrival, isBackfill: boolean): DeviceUpdate | undefined {
    if (message.slice?.resumed === undefined) this.counters.received++;
    // After a backward clock step, devices on mesh time are ahead for a while, so `#checkFuture` replaces the usual future check.
    this.#decoding.nowMs = isSetBack(message.era) ? Number.POSITIVE_INFINITY : this.#nowMs;
    const { all: updates, from, to, newestMs } = this.#updatesOf(message);
    for (let at = from; at < to; at++) {
      const update = updates[at] as DeviceUpdate;
      const arrival = at === 0 ? message : { ...message, tieBreak: message.tieBreak + at * READING_STRIDE };
      if (update.input !== undefined && update.site === this.#decoding.site)
        update.device = this.#options.names?.distinct(update.device) ?? update.device;
      const tsMs = update.reading?.tsMs ?? message.receivedMs;
      const isOlder = tsMs < (newestMs?.get(update.device) ?? 0);
      if (!isOlder && update.reading !== undefined) newestMs?.set(update.device, tsMs);
      try {
        this.#place(update, arrival);
        this.#assertLocal(update);
        const name = this.#nameOf(update, arrival.afterEdit);
        const named = name === undefined ? update : { ...update, device: name, ownName: update.device };
        if (update.isRepeat) this.#noteRepeat(named, arrival);
        else this.#takeUpdate(named, arrival, isBackfill || isOlder);
      } catch (error) {
        this.#refuse(update, updates.length > 1 || isBackfill ? partOf(arrival, update) : arrival, error);
      }
    }
    return updates.length === 1 ? updates[0] : undefined;
  }

  /** Decodes a message, or continues its long list of readings. Decoding such a list is a slice of its own. */
  #updatesOf(message: Arrival): Updates {
    // On other topics, the firmware's decoder may use the slice.
    const slice = message.topic.startsWith(`${MESH_ROOT}/`) ? message.slice : undefined;
    let updates = slice?.resumed?.next().value as Updates | undefined;
    if (updates === undefined) {
      const all = decodeMessage(message, this.#decoding);
      countWork(ITEM_WORK * all.length);
      this.counters.received += Math.max(0, all.length - 1);
      const to = slice && all.filter(({ error }) => error).length > LONG_LIST.invalidMax ? 0 : all.length;
      updates = { all, from: 0, to, newestMs: all.length > 1 ? new Map() : undefined };
    }
    const { all, to } = updates;
    if (slice !== undefined && to < all.length)
      slice.rest = [{ ...updates, from: to, to: Math.min(all.length, to + LONG_LIST.perSlice) }].values();
    return updates;
  }

  #isRemote({ site }: Source): boolean {
    return site !== this.#decoding.site && this.#options.isRemoteSite?.(site) === true;
  }

  #assertLocal(source: Source): void {
    if (this.#isRemote(source))
      throw new LatticeError('TOPIC_INVALID', `${source.site} is a site of this hub, and only it can use that name.`);
  }

  #noteRepeat(source: Source, { counts }: Counting): void {
    if (counts !== undefined) counts.duplicates++;
    this.#options.dedupIndex.countDuplicate();
    this.#options.onRepeated?.(source, 'duplicate');
  }

  /** `isHistory`: the reading describes the device at its timestamp, not at its receipt. */
  #takeUpdate(update: DeviceUpdate, arrival: Arrival, isHistory: boolean): void {
    const { site, device, reading: parsed } = update;
    const { registry } = this.#options;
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
    const flags =
      (isHistory || parsed.timing === 'history' ? FLAGS.history : arrival.isLive ? FLAGS.live : 0) |
      (parsed.timing === 'unheard' ? FLAGS.unheard : 0) |
      (arrival.shard === undefined ? 0 : FLAGS.fed) |
      (arrival.isInherited ? FLAGS.inherited : 0) |
      (parsed.tsMs === undefined || parsed.isTimeRelative ? FLAGS.receiveTimed : 0) |
      sourceFlags(arrival.topic, update, parsed) |
      (isRemoved ? FLAGS.removed : 0);
    const { batch } = this.#decoded;
    const index = batch.append(shape, reading, arrival.receivedMs, flags);
    try {
      this.#applyStages(index, arrival.era, this.#formerKey(site, update.ownName ?? device, arrival.afterEdit));
      this.#noteReceipt(index, arrival.afterEdit, update.ownName ?? device);
      this.#noteLive();
    } catch (error) {
      batch.pop();
      throw error;
    }
    this.#takeReading(index, arrival.era, arrival.mayBeReplay, arrival);
  }

  /** For a message from before an edit: the key that had its device's settings then. */
  #formerKey(site: string, own: string, after: string | undefined): string | undefined {
    if (after === undefined || site !== this.#decoding.site) return undefined;
    return deviceKey(site, this.#edits.namesAfter(after).get(own) ?? own);
  }

  #applyStages(index: number, era: ClockEra | undefined, formerKey?: string): void {
    const { batch } = this.#decoded;
    const atMs = (batch.receivedMs[index] as number) + (era?.offsetsMs.at(-1) ?? 0);
    for (const stage of this.#options.stages ?? NO_STAGES) stage.apply(batch, index, atMs, formerKey);
  }

  #checkFuture({ tsMs, timeQuality, seq, boot }: NormalReading, receivedMs: number, era: ClockEra): void {
    if (tsMs === undefined || isOnEarlierClock({ tsMs, timeQuality, seq, boot }, receivedMs, era)) return;
    checkStamp(tsMs, Math.max(receivedMs, this.#nowMs));
  }

  /** Classifies and counts the batch's last reading, and removes it if it is a duplicate. */
  #takeReading(index: number, era: ClockEra | undefined, mayBeReplay: boolean, { counts, resumedMs }: Counting): void {
    const { batch, eras } = this.#decoded;
    const { device: row } = batch.shapes[index] as Shape;
    // The dedup index is partitioned by the device's own shard, so a reading that came through another shard is not tracked in
    // it.
    // Of a renamed device, it only notes which sequence numbers have arrived, under the name in its topics.
    const isRenamed = Boolean(this.#planNames) && this.#options.names?.isRenamed(row.device) === true;
    if (isRenamed && isTracked(batch, index)) {
      const [site, device] = [row.site, this.#options.names!.ownName(row.device)];
      const key = { site, device, boot: batch.strings[batch.boot[index]!]!, seq: batch.seq[index]! };
      if (batch.shard[index] === shardOf(site, device)) this.#options.dedupIndex.noteRenamed(key);
    }
    if (batch.shard[index] !== row.shard || isRenamed) markPlain(batch, index);
    const isRetry = isRenamed && this.#classifier.isRecentRetry(batch, index);
    const verdict = isRetry ? 'duplicate' : this.#classifier.classify(batch, index, mayBeReplay);
    if (counts !== undefined && !row.isProbe) count(counts, batch, index, verdict, resumedMs);
    if (verdict === 'overwrite' && counts !== undefined && batch.receipts?.has(index))
      this.#decoded.repeated.push({ index, counts });
    if (verdict === 'duplicate' || verdict === 'overwrite') this.#options.onRepeated?.(row, verdict);
    if (counts !== undefined && verdict === 'new' && !mayBeReplay && !row.isProbe && isOld(batch, index, resumedMs))
      this.#decoded.old.push({ index, counts });
    eras[index] = era;
    if (verdict !== 'duplicate') return;
    this.#options.dedupIndex.countDuplicate();
    this.#duplicates?.push(batch.reading(index));
    this.#noteLive();
    batch.pop();
    this.#noted = index;
  }
}

function emptyDecoded(capacity: number): Decoded {
  return {
    batch: new ReadingBatch(capacity),
    eras: new Array(capacity),
    records: [],
    refusals: [],
    old: [],
    repeated: [],
  };
}

function isSetBack(era: ClockEra | undefined): era is ClockEra {
  return (era?.stepMs ?? 0) < 0;
}

/** Builds the reading to store, with its timestamp and tie break. Throws READING_SCHEMA if a limit removed all of its fields. */
function stamped(
  { site, device, ownName, input }: DeviceUpdate,
  parsed: NormalReading,
  arrival: Arrival,
): StampedReading {
  const { tsMs = arrival.receivedMs, seq, boot, timeQuality, metrics } = parsed;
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

/** Whether only the store knows if a point with the reading's timestamp exists. */
function isOld(batch: ReadingBatch, index: number, resumedMs = 0): boolean {
  if (batch.tieBreak[index] !== NONE || isTracked(batch, index)) return false;
  // A message that was read before a crash or failover would find its own point.
  if ((batch.receivedMs[index] as number) < resumedMs) return false;
  return (
    (batch.tsMs[index] as number) < resumedMs || isBeyondMemory(batch, index) || batch.receipts?.has(index) === true
  );
}

function markPlain(batch: ReadingBatch, index: number): void {
  batch.flags[index] = (batch.flags[index] as number) | FLAGS.plain;
}

/** Counts a reading's outcome, and sets FLAGS.plain if the dedup index does not track it by sequence number. */
function count(counts: Outcomes, batch: ReadingBatch, index: number, verdict: Verdict, resumedMs = 0): void {
  if (verdict === 'duplicate') {
    counts.duplicates++;
    return;
  }
  counts.stored++;
  if (verdict === 'overwrite') counts.overwritten++;
  if (verdict === 'renumbered' || !isTracked(batch, index)) {
    markPlain(batch, index);
    counts.plain++;
    return;
  }
  // A reading that may be a retry of a committed one is counted as `uncertain` below. A reading that was given sub-millisecond
  // digits (`tieBreak`) is always a new point.
  if (batch.tieBreak[index] !== NONE) return;
  const isEarlier = Math.min(batch.tsMs[index] as number, batch.receivedMs[index] as number) < resumedMs;
  if (verdict === 'replay' || (verdict === 'new' && isEarlier)) counts.uncertain++;
}

/** The record of a gap or health report; undefined for messages that are not stored. */
function reportOf({ site, device, kind }: MeshTopic, { payload, receivedMs }: Arrival): Readable | undefined {
  const own = <T extends { node: string }>(report: T, name: string): T => {
    if (report.node === device) return report;
    throw new LatticeError('READING_SCHEMA', `The ${name} report is for another node, ${report.node}.`);
  };
  if (kind === 'gap') return { type: 'gap', site, device, atMs: receivedMs, gap: parseWith(gapSchema, payload) };
  if (kind === 'linkgap') return { type: 'linkgap', site, gap: own(parseWith(linkGapSchema, payload), 'gap') };
  if (kind !== 'health' || payload.byteLength === 0) return undefined;
  return {
    type: 'health',
    site,
    health: own(
      cachedHealth(payload, () => parseWith(healthSchema, payload)),
      'health',
    ),
  };
}

/** Records a renamed device's gap by its size, since a `gap` record would open its sequence numbers under the new name. */
function unnumbered(record: Readable, node: string): Readable {
  if (record.type !== 'gap') return record;
  const { site, atMs, gap } = record;
  const count = gap.count ?? gap.toSeq - gap.fromSeq + 1;
  return {
    type: 'linkgap',
    site,
    gap: { node, to: 'broker', cause: gap.cause || 'device', count, fromMs: atMs, toMs: atMs },
  };
}

function parseWith<T>(schema: { parse: (value: unknown) => T }, payload: Uint8Array): T {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(payload).toString('utf8'));
  } catch (cause) {
    throw new LatticeError('READING_NOT_JSON', `${messageOf(cause)}.`, { cause });
  }
  try {
    return schema.parse(json);
  } catch (cause) {
    throw new LatticeError('READING_SCHEMA', `${messageOf(cause)}`, { cause });
  }
}
