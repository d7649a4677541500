import { setImmediate as turn } from 'node:timers/promises';
import type { Clock } from '../../../core/base/time/index.ts';
import { type InputDecoder, parseShardTopic } from '../../../core/protocol/index.ts';
import type { SharedStore } from '../../devices/live-state/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import { FLAGS, NONE, ReadingBatch, type Shape } from '../../series/index.ts';
import type { Readable } from '../buffer/index.ts';
import { NO_EDITS } from '../edit-filter.ts';
import type { Taken } from '../retime/index.ts';
import { Appender, type AppenderOptions } from './appender.ts';
import { Decoder } from './decoder.ts';
import type { Arrival, Decoded, DecoderOptions, Refusal } from './decoder-types.ts';
import type { Fetched } from './fetched.ts';
import { LiveIntake } from './live-intake.ts';
import { DELETED, OverwriteLookup, SAME_VALUES, STORED, VACATED } from './overwrites.ts';

const REFILLED_MAX = 50_000;
/**
 * Ingesting a batch yields to the event loop after `workMax` units of decoding work (see `countWork`), and every `refusals` dead letters.
 */
const SLICE = { workMax: 300_000, refusals: 50 };

export interface IntakeOptions extends DecoderOptions, Omit<AppenderOptions, 'observer'> {
  declarations?: SharedStore | undefined;
  accountsReady?: ((accounts: string[], signal: AbortSignal) => Promise<void>) | undefined;
  /** Creates a copy of the decoder `decoding.inputs` that does not save what it learns from messages, such as units and aliases. */
  forkInputs?: (() => InputDecoder) | undefined;
  /** Whether any alert rule or automation exists. */
  hasRules?: () => boolean;
  /** The store to query for whether a reading with an old timestamp is already stored; undefined while the store is down. */
  lookupStore?: () => Pick<TimeSeriesStore, 'query'> | undefined;
  /** Times those queries. Default: `clock`. */
  lookupClock?: Clock;
  /** No timestamp is rejected as being in the future while this is false. Default: always true. */
  knowsTime?: (() => boolean) | undefined;
  /** Saves an invalid message as a dead letter. The message is acknowledged once the result resolves. Never rejects. */
  onRefused: (refusal: Refusal) => unknown;
  /**
   * Receives an ingested feed batch whose timestamps may need correcting, because the broker's clock was untrusted. The batch is
   * acknowledged once the result resolves. Never rejects.
   */
  onProvisional?: (origin: string, taken: Taken) => Promise<void>;
}

export class Intake extends Appender {
  readonly #options: IntakeOptions;
  readonly #decoder: Decoder;
  readonly #overwrites: OverwriteLookup;
  /**
   * Keys of deleted points that a new reading has replaced. Only the first replacement adds a point to the store; later ones overwrite it.
   * The first may still be buffered, where a store query cannot see it, so this set keeps `#findResent` from recounting later ones as new.
   */
  readonly #refilled = new Set<string>();
  #tieBreak = 0;
  #live: LiveIntake | undefined;
  /** Brokers whose last batch threw. The retry skips the fast path, since only the general decoder can reject just the faulty message. */
  readonly #failed = new Set<string>();
  /** The latest append in progress. A duplicate waits for it, so that it is not acknowledged before the original is durable. */
  #lastTaken: Promise<void> | undefined;

  constructor(options: IntakeOptions, takenPosition: number) {
    super(options, takenPosition);
    this.#options = options;
    this.#decoder = new Decoder({
      ...options,
      onFuture: (arrival) => options.hasRules?.() && this.live.takeFuture(arrival),
    });
    this.#overwrites = new OverwriteLookup(options.lookupClock ?? options.clock);
  }

  get counters(): { received: number; refused: number } {
    return this.#decoder.counters;
  }

  get live(): LiveIntake {
    this.#live ??= new LiveIntake(this.#options, this.#options.forkInputs?.(), () => this.#nowMs());
    return this.#live;
  }

  get addedRules(): Decoder['addedRules'] {
    return this.#decoder.addedRules;
  }

  /** Clears the shards' duplicate-detection state. Call it before their messages may be read from the feed again. */
  forget(shards: ReadonlySet<number>): void {
    this.#decoder.forget(shards);
  }

  /** Ingests a feed batch and `extra` records. Retries until all are in the buffer; rejects if the signal aborts first. */
  async takeBatch(fetched: Fetched, signal: AbortSignal, extra: readonly Readable[] = []): Promise<void> {
    await this.#options.accountsReady?.(fetched.messages.accounts, signal);
    for (const stage of this.#options.stages ?? []) {
      const ready = stage.ready?.();
      if (ready !== undefined) await ready;
    }
    await this.#takeSlices(fetched, signal, extra).catch((error: unknown) => {
      if (!signal.aborted) this.#failed.add(fetched.origin);
      throw error;
    });
  }

  async #takeSlices(fetched: Fetched, signal: AbortSignal, extra: readonly Readable[]): Promise<void> {
    const { onRefused, onProvisional, declarations, buffer } = this.#options;
    const { pause = () => turn(undefined, { signal }) } = fetched;
    const slice = { workMax: SLICE.workMax, usesPlans: !this.#failed.delete(fetched.origin) };
    let next: Decoded['next'];
    do {
      if (next !== undefined) await pause();
      const ready = declarations?.ready(fetched.messages);
      if (ready !== undefined) await ready;
      const decoded = this.#decoder.decodeFetched(fetched, this.#nowMs(), { ...slice, ...next });
      const saves: unknown[] = [declarations?.save(buffer.end)];
      if (next === undefined) decoded.records.push(...extra);
      if (decoded.old.length > 0 || decoded.batch.receipts) await this.#findResent(decoded);
      if (decoded.loose.length > 0) await this.#dropRetries(decoded);
      if (!isEmpty(decoded)) await this.append(decoded, signal);
      for (const refusal of decoded.refusals)
        if (saves.push(onRefused(refusal)) % SLICE.refusals === 0) await Promise.all([...saves.splice(0), turn()]);
      await Promise.all(saves);
      if (decoded.eras.some(Boolean) || decoded.refusals.some(({ era }) => era))
        await onProvisional?.(fetched.origin, decoded);
      next = decoded.next;
    } while (next !== undefined);
  }

  /** Ingests a message from the MQTT session, received now or at `keptMs`. Rejects if the broker must redeliver it. */
  async take(deliveredTopic: string, payload: Uint8Array, keptMs?: number, tieBreak = ++this.#tieBreak): Promise<void> {
    const topic = parseShardTopic(deliveredTopic)?.topic ?? deliveredTopic;
    if (!topic.startsWith('mesh/')) return;
    const isLive = keptMs === undefined;
    const { refusals } = await this.takeOne({
      topic,
      payload,
      receivedMs: Math.round(keptMs ?? this.#options.clock.wallMs()),
      tieBreak,
      account: '',
      isLive,
      isInherited: !isLive,
      mayBeReplay: false,
      counts: undefined,
    });
    await Promise.all(refusals.map(this.#options.onRefused));
  }

  /** Ingests one message without retries, and resolves with its number of readings and the rejections for the caller to save. `nowMs` is used to validate `ts`. */
  async takeOne(arrival: Arrival, nowMs = this.#nowMs()): Promise<{ readings: number; refusals: Refusal[] }> {
    const decoded = this.#decoder.decode(arrival, nowMs);
    const readings = decoded.batch.count;
    if (!isEmpty(decoded)) {
      const { shard, count } = decoded.batch;
      const taken = this.appendOnce(decoded)
        .catch((error: unknown) => {
          this.forget(new Set(shard.subarray(0, count)));
          throw error;
        })
        .finally(() => {
          if (this.#lastTaken === taken) this.#lastTaken = undefined;
        });
      this.#lastTaken = taken;
    }
    await this.#lastTaken;
    return { readings, refusals: decoded.refusals };
  }

  /**
   * Queries the store to find the readings that were sent before, and counts them as overwrites. A user's deletion applies only to readings
   * that arrived before it, so a resent copy of a deleted reading has its arrival backdated, and stays deleted. Backfilled readings are not
   * backdated.
   */
  async #findResent({ batch, old, repeated }: Decoded): Promise<void> {
    const { lookupStore, filter = NO_EDITS, onRepeated } = this.#options;
    const store = lookupStore?.();
    if (store === undefined) return;
    const rowOf = (index: number) => (batch.shapes[index] as Shape).device;
    const covered = [...(batch.receipts?.keys() ?? [])].filter(
      (at) => batch.tieBreak[at] === NONE && !batch.has(at, FLAGS.removed),
    );
    const candidates = covered.filter((at) => !batch.has(at, FLAGS.history));
    const aliasesOf = (device: string) => filter.formerNames(device);
    const deleted = await this.#overwrites.find({ ...DELETED, aliasesOf }, batch, candidates, store);
    for (const [index, [, , editMs, name]] of deleted) {
      const receipt = filter.receiptBefore(Number(editMs), rowOf(index).device);
      const isResent = receipt?.device === name && filter.losesValues({ ...batch.reading(index), receipt });
      if (isResent) batch.setReceipt(index, receipt);
      else deleted.delete(index);
    }
    const indexes = [...old, ...repeated].map(({ index }) => index);
    const unstored = new Set<number>();
    const stored = await this.#overwrites.find(STORED, batch, indexes, store, unstored);
    for (const { index, counts, isSuspect, mayBeStored } of old) {
      const isFound = stored.has(index) || deleted.has(index);
      if (isSuspect && (isFound ? !mayBeStored : unstored.has(index))) counts.suspect--;
      if (!isFound || mayBeStored) continue;
      counts.overwritten++;
      onRepeated?.(rowOf(index), 'overwrite');
    }
    // The first reading at a deleted point's timestamp adds a point, so it must not count as an overwrite. Otherwise delivery accounting
    // would expect one point too few in the store, and could miss a real loss.
    const absent = covered.filter((at) => !stored.has(at) && !deleted.has(at));
    const countsOf = new Map(repeated.map(({ index, counts }) => [index, counts]));
    if (this.#refilled.size > REFILLED_MAX) this.#refilled.clear();
    for (const [index, mark] of await this.#overwrites.find(VACATED, batch, absent, store)) {
      const [key, counts] = [`${rowOf(index).key} ${batch.seq[index]} ${mark}`, countsOf.get(index)];
      if (counts !== undefined && !this.#refilled.has(key)) counts.overwritten--;
      this.#refilled.add(key);
    }
  }

  /** Removes the loosely timed readings that the store has from another message, and counts them as duplicates. */
  async #dropRetries(decoded: Decoded): Promise<void> {
    const { lookupStore, onRepeated, dedupIndex } = this.#options;
    const { batch, loose, eras, traced } = decoded;
    const store = lookupStore?.();
    if (store === undefined) return;
    const indexes = loose.map(({ index }) => index);
    const found = await this.#overwrites.find(SAME_VALUES, batch, indexes, store);
    const retries = new Set<number>();
    for (const { index, counts, mayBeStored } of loose) {
      if (!found.has(index)) continue;
      // A message that is read again may find its own point. It is written again, since another output may lack it.
      if (mayBeStored) await this.#overwrites.find({ ...SAME_VALUES, isExact: true }, batch, [index], store, retries);
      else retries.add(index);
      if (!retries.has(index)) continue;
      counts.stored--;
      counts.plain--;
      counts.duplicates++;
      dedupIndex.countDuplicate();
      onRepeated?.((batch.shapes[index] as Shape).device, 'duplicate');
    }
    if (retries.size === 0) return;
    const kept = [...batch.shapes.keys()].filter((index) => !retries.has(index));
    decoded.batch = new ReadingBatch(kept.length);
    for (const index of kept) decoded.batch.appendRange(batch, index, index + 1);
    decoded.eras = kept.map((index) => eras[index]);
    if (traced)
      decoded.traced = new Map(kept.flatMap((index, at) => (traced.has(index) ? [[at, traced.get(index)!]] : [])));
  }

  #nowMs(): number {
    const { clock, knowsTime } = this.#options;
    return knowsTime?.() === false ? Number.POSITIVE_INFINITY : clock.wallMs();
  }
}

function isEmpty({ batch, records }: Decoded): boolean {
  return batch.count + records.length === 0;
}
