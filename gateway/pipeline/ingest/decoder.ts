import { isDeepStrictEqual } from 'node:util';
import { DISAGREEMENT_MS } from '../../../core/base/time/index.ts';
import { NO_RULES, RuleHistory } from '../../../core/inputs/index.ts';
import {
  countWork,
  type DecodeOptions,
  deviceKey,
  FIRST_RECEIVED,
  fnv1a,
  type InputMessage,
  UNDATED,
} from '../../../core/protocol/index.ts';
import { DeviceClocks } from '../../devices/live-state/device-clocks.ts';
import { FLAGS, NONE, type Shape } from '../../series/index.ts';
import { type EditFilter, NO_EDITS } from '../edit-filter.ts';
import { eraKey, eraOf } from '../retime/index.ts';
import { BatchBuilder } from './batch-builder.ts';
import type { Arrival, Decoded, DecodedMessage, DecoderOptions, Slice } from './decoder-types.ts';
import type { Fetched, ShardProgress } from './fetched.ts';
import { GeneralDecoder, TIE_BREAKS } from './general-decoder.ts';
import { NameResolver } from './name-resolver.ts';
import { Plans } from './plans/plans.ts';
import { Scanner } from './plans/template.ts';
import { scratchStore } from './scratch-store.ts';

const SLICE_CAPACITY = 512;
const NO_HISTORY = new RuleHistory();

export class Decoder {
  readonly counters: GeneralDecoder['counters'];
  /** The input rules added at run time, as last reported by a broker. Dead letters are replayed under these rules. */
  addedRules = NO_RULES;
  /** The rules for which the cached plans were built. */
  #planRules = NO_RULES;
  #planClaims = 0;
  readonly #options: DecoderOptions;
  readonly #names: NameResolver;
  readonly #builder: BatchBuilder;
  readonly #general: GeneralDecoder;
  readonly #plans: Plans;
  readonly #edits: EditFilter;

  constructor(options: DecoderOptions) {
    this.#options = options;
    this.#edits = options.filter ?? NO_EDITS;
    const decoding: DecodeOptions = { site: '', timeZone: 'UTC', ...options.decoding };
    const { declarations, isLiveOnly } = options;
    decoding.clocks = declarations && new DeviceClocks(isLiveOnly ? scratchStore(declarations) : declarations);
    decoding.keepsMarker = (update, field, message: InputMessage & Partial<Arrival>) => {
      const { receivedMs, arrivedMs = receivedMs, era, afterEdit } = message;
      const key =
        this.#names.formerKey(update.site, update.device, afterEdit) ??
        deviceKey(update.site, this.#names.nameOf(update) ?? update.device);
      const atMs = arrivedMs + (era?.offsetsMs.at(-1) ?? 0);
      return options.stages?.some((stage) => stage.keepsMarker?.(key, field, atMs)) === true;
    };
    decoding.fieldsOf = (source) =>
      options.registry.fieldsOf?.(deviceKey(source.site, this.#names.nameOf(source) ?? source.device)) ?? [];
    decoding.placeOf = (named, message) => options.claims?.place(named, message, false) ?? named.device;
    this.#names = new NameResolver(options, decoding.site);
    this.#builder = new BatchBuilder(options);
    this.#general = new GeneralDecoder(options, decoding, this.#names, this.#builder);
    this.counters = this.#general.counters;
    this.#plans = new Plans(decoding);
  }

  /** Clears the shards' duplicate-detection state, and all plans. Call it before their messages may be read from the feed again. */
  forget(shards: ReadonlySet<number>): void {
    this.#builder.forget(shards);
    this.#plans.clear();
  }

  /**
   * Decodes one message. A timestamp counts as future only if ahead of both `nowMs` and the receive time, as a broker's clock may
   * lag.
   */
  decode(arrival: Arrival, nowMs: number): Decoded {
    const decoded = this.#builder.begin(1, nowMs);
    this.#general.decode({ addedRules: this.addedRules, ...arrival });
    return decoded;
  }

  /**
   * Decodes one slice of a fetched batch, stopping once `countWork` has grown by `workMax`. A message takes the fast path if its topic has
   * a cached plan (the layout of an earlier, similar message), and otherwise goes to the general decoder.
   */
  decodeFetched(fetched: Fetched, nowMs: number, slice: Slice = {}): Decoded {
    const { from = 0, resumed, workMax = Infinity, usesPlans = true } = slice;
    const { origin, messages, eras, rules = NO_HISTORY, shards, backlogEndMs, slow } = fetched;
    const workEnd = countWork() + workMax;
    // The fetched messages may be decoded over several calls (slices). Only the first preallocates room for all of them, since later slices
    // tend to be short, and the output grows as needed.
    const decoded = this.#builder.begin(from === 0 ? messages.length : SLICE_CAPACITY, nowMs, origin);
    const { batch } = decoded;
    const observer = this.#options.observer?.isTracing ? this.#options.observer : undefined;
    const scanner = new Scanner(messages.bytes);
    const salt = fnv1a(origin);
    this.addedRules = rules.latest;
    const { names } = this.#options;
    if (names?.revision !== this.#builder.namesRevision) this.#plans.clear();
    this.#builder.namesRevision = names?.revision;
    this.#followClaims();
    const hasProperties = messages.properties.size > 0;
    const hasEdits = this.#edits.latestId !== '';
    const orders: ReturnType<EditFilter['orderIn']>[] = [];
    for (const era of (hasEdits && eras) || [])
      orders[era.tag] = this.#edits.orderIn(eraKey(era), era === eras?.at(-1) ? nowMs + DISAGREEMENT_MS : undefined);
    for (let at = from; at < messages.length; at++) {
      const shard = messages.shard[at] as number;
      const { counts, replayEnd, inheritedEnd, resumedMs, unseenMs } = shards[shard] as ShardProgress;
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
      const properties = hasProperties ? messages.properties.get(at) : undefined;
      const firstMs = properties ? FIRST_RECEIVED.timeOf(properties, receivedMs) : receivedMs;
      const isUndated = properties !== undefined && UNDATED.find(properties) !== undefined;
      // A message that arrived before a deletion, rename or merge skips the cached plans, since they hold the device's present name.
      const mayPlan =
        usesPlans && observer === undefined && afterEdit === undefined && firstMs === receivedMs && !isUndated;
      const isPlanned = mayPlan && this.#plans.read(scanner, messages, at, batch, nowMs);
      if (isPlanned && this.#names.isRemote((batch.shapes[index] as Shape).device)) batch.pop();
      else if (isPlanned) {
        this.counters.received++;
        if (batch.tieBreak[index] !== NONE) batch.tieBreak[index] = tieBreak % TIE_BREAKS;
        batch.flags[index] =
          (batch.flags[index] as number) | FLAGS.fed | (isLive ? FLAGS.live : 0) | (isInherited ? FLAGS.inherited : 0);
        this.#builder.applyStages(index, era);
        if (hasEdits) this.#builder.noteReceipt(index);
        this.#builder.takeReading(index, era, mayBeReplay, shards[shard] as ShardProgress);
        continue;
      }
      if (countWork() > workEnd) decoded.next = { from: at };
      if (decoded.next !== undefined) break;
      const topic = messages.topic(at);
      const isResumed = at === from && resumed !== undefined;
      if (!isResumed && slow?.takes(at, topic, addedRules)) continue;
      this.#builder.noteLive();
      const arrival: Arrival = {
        topic,
        payload: messages.payload(at),
        receivedMs,
        firstMs,
        isUndated,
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
        unseenMs,
        counts,
        slice: undefined,
      };
      // Does not trace a message that was partly decoded before tracing began, since `#decodeTraced` would decode it again from its start.
      const workStart = countWork();
      if (observer !== undefined && !isResumed) {
        observer.decoded(arrival, this.#decodeTraced(arrival));
        slow?.charge(topic, addedRules, countWork() - workStart);
        continue;
      }
      arrival.slice = { resumed: isResumed ? resumed : undefined };
      const update = this.#general.decode(arrival);
      slow?.charge(topic, addedRules, countWork() - workStart);
      this.#followClaims();
      if (arrival.slice.rest !== undefined) {
        decoded.next = { from: at, resumed: arrival.slice.rest };
        break;
      }
      if (update && batch.count > index && mayPlan)
        this.#plans.learn(scanner, messages, at, batch, { message: arrival, update });
    }
    this.#options.guard?.close();
    this.#builder.noteLive();
    return decoded;
  }

  #decodeTraced(arrival: Arrival): DecodedMessage {
    return this.#builder.trace(() => this.#general.decode(arrival));
  }

  #followClaims(): void {
    const revision = this.#options.claims?.revision ?? 0;
    if (revision !== this.#planClaims) this.#plans.clear();
    this.#planClaims = revision;
  }
}
