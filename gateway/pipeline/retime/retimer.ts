import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay, type Span } from '../../../core/base/time/index.ts';
import { type ClockEra, type FeedResult, previousEraTag, type StampedReading } from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { Delivery } from '../accounting/index.ts';
import type { RecordBuffer } from '../buffer/index.ts';
import type { DeadLetterStore } from '../dead-letters/index.ts';
import type { EditFilter, EraTimes } from '../edit-filter.ts';
import { type Entry, FOLLOWER_LAG_MS_MAX } from './entries.ts';
import { Followers } from './followers.ts';
import { type EntryChunk, entriesOf, type Taken } from './intake-entries.ts';
import { type Amendment, amendment, lettersOf } from './letters.ts';
import { type Correction, correctionOf, type MoveResult, move, type RetimeTarget } from './move.ts';
import { eraKey, type HeldEra, type ProvisionalLog } from './provisional-log.ts';

export interface RetimerOptions {
  gateway: string;
  provisional: ProvisionalLog;
  targets: readonly RetimeTarget[];
  edits: EditFilter;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  log: Logger;
  buffer: Pick<RecordBuffer, 'end' | 'syncSoon'>;
  /** Returns the indexes of the target stores that have not yet received every record below this buffer position. */
  lacking: (below: number) => number[];
  letters: Pick<DeadLetterStore, 'list'>;
  replayLetters: (ids: number[], amend: Amendment) => Promise<unknown>;
  delivery: Pick<Delivery, 'addLoss'>;
  /** Persists the losses added to `delivery`, and the timestamps of changed points that were passed to `onTouched`. */
  save: () => Promise<void>;
  onTouched: (atMs: number) => void;
  onRetimed: (span: Span, offsetMs: number) => void;
}

type Mark = HeldEra['settled'];

/** The progress of correcting one clock era. It is not persisted; losing it only repeats work. */
interface Progress {
  /** All of this clock era's readings are below this buffer position. */
  bufferEnd: number;
  /** How far each target store has been corrected. */
  moved: Mark[];
  /** How far all target stores and the dead letters have been corrected. */
  done?: Mark | undefined;
  /** The target stores that rejected corrected readings and so keep the old points, each with how far its rejections have been reported. */
  refusing: Map<number, Mark>;
  /** A fingerprint of the log of deletions, renames and merges. When it changes, `moved` and `done` are reset. */
  edits?: string;
  changedAtMs: number;
  fault?: string | undefined;
}

interface Unsynced extends EntryChunk {
  origin: string;
}

/** Provisional log entries (readings whose timestamps may need correcting) are batched into one record up to this size. */
const GATHERED_BYTES_MAX = 256 * 1_024;
/** Ingestion waits for a flush when more than this many entry chunks, or flushes, are pending. */
const UNSYNCED_MAX = 8;
/**
 * Timestamps are corrected in batches of at least this many readings, since each batch costs the store a sync. On a quiet site, the
 * provisional log would otherwise supply them one by one.
 */
const BATCH_READINGS_MIN = 500;
const INTERVAL_MS = 1_000;
const RETRY_MS = 5_000;
/** The delay before deleting old points again, since a concurrent store repair may write them back within this time. */
const SWEEP_AFTER_MS = 10_000;
/** A deletion, rename or merge records its time in this many of each broker's latest clock eras (periods between clock steps). */
const ERAS_PER_EDIT = 8;
const UNREPORTED_MAX = 256;
const CAUSE = 'READINGS_MISTIMED';

const isAt = (mark: Mark | undefined, { steps, below }: Mark): boolean => mark?.steps === steps && mark.below >= below;
const markOf = ({ era, end }: HeldEra): Mark => ({ steps: era.offsetsMs.length, below: end });

/** Moves readings to their true time when a broker's clock turns out to have been wrong. See docs/design/wrong-clocks.md. */
export class Retimer {
  /** Called at least once per correction, with the readings' corrected time range and each difference of old minus corrected timestamp. */
  onMoved: ((span: Span, shiftsMs: number[]) => Promise<void>) | undefined;
  /** The latest corrections that were made before `onMoved` was set, for a listener to collect later. */
  readonly unreported: [span: Span, shiftsMs: number[]][] = [];
  readonly #options: RetimerOptions;
  /** The clock eras that brokers have reported, by broker and then by `eraKey`. */
  readonly #known = new Map<string, Map<string, ClockEra>>();
  /** The run ids (one per process start) of broker processes that have since been restarted. */
  readonly #endedRuns = new Set<string>();
  readonly #progress = new WeakMap<HeldEra, Progress>();
  readonly #stopped = new AbortController();
  /** Provisional log entries (readings whose timestamps may need correcting) that `flush` has yet to write. */
  readonly #unsynced: Unsynced[] = [];
  /** For `#unsynced` and each flush in progress: the disk buffer's end position when its first provisional log entry was added. */
  readonly #unsyncedEnds: number[] = [];
  #flushing: Promise<void> = Promise.resolve();
  #running: Promise<void> | undefined;

  constructor(options: RetimerOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    await this.#options.provisional.open();
  }

  start(): void {
    this.#wake();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.flush();
    await this.#running;
    await this.#options.provisional.close();
    await Promise.all(this.#options.targets.map(({ deleter }) => deleter?.close()));
  }

  /** Updates the known clock eras. Call it with each response of a broker's feed; responses may be out of order. */
  noteResponse(origin: string, result: FeedResult): void {
    if (result.type !== 'state' && result.type !== 'batch') return;
    const { eras = [] } = result;
    const known = this.#known.getOrInsertComputed(origin, () => new Map<string, ClockEra>());
    for (const era of eras) known.set(eraKey(era), later(known.get(eraKey(era)), era));
    for (const { run } of eras) if (run !== eras.at(-1)?.run) this.#endedRuns.add(run);
    // A `state` response lists every broker run that is still remembered, so the eras of any other run are over.
    const isOver = ({ run }: ClockEra): boolean => result.type === 'state' && !eras.some((era) => era.run === run);
    for (const [key, era] of known) if (isOver(era)) known.delete(key);
    for (const [key, held] of this.#options.provisional.eras) {
      if (held.origin !== origin) continue;
      held.era = later(held.era, known.get(key) ?? { ...held.era, isOpen: !isOver(held.era) });
    }
  }

  /**
   * For each recent clock era (a period between two steps of a broker's clock), returns `nowMs` as that era's uncorrected clock would show
   * it, and the correction that applies to the era's stored timestamps.
   */
  eraTimes(nowMs: number): EraTimes {
    const recent = [...this.#known.values()].flatMap((known) => [...known.values()].slice(-ERAS_PER_EDIT));
    const eras = [...[...this.#options.provisional.eras.values()].map(({ era }) => era), ...recent];
    // If the broker has restarted since an era, all of that era's messages are in the past. The maximum time ensures that they compare as
    // earlier, even if the machine rebooted with its clock set back.
    const timeIn = ({ run, offsetsMs }: ClockEra): number =>
      this.#endedRuns.has(run) ? Number.MAX_SAFE_INTEGER : nowMs - (offsetsMs.at(-1) ?? 0);
    return Object.fromEntries(eras.map((era) => [eraKey(era), [timeIn(era), correctionOf(era)?.offsetMs ?? 0]]));
  }

  /** Saves the readings that a later clock step would have to correct; durable after `flush`. Call it once the batch is buffered. */
  async keep(origin: string, taken: Taken): Promise<void> {
    const { provisional, buffer } = this.#options;
    const previousOf = ({ run, tag }: ClockEra): ClockEra | undefined =>
      this.#known.get(origin)?.get(eraKey({ run, tag: previousEraTag(tag) }));
    for (const chunk of entriesOf(taken, previousOf, (each) => provisional.isFull(each))) {
      if (this.#unsynced.length === 0) this.#unsyncedEnds.push(buffer.end);
      const last = this.#unsynced.findLast(({ era }) => eraKey(era) === eraKey(chunk.era));
      if (last !== undefined && last.writer.at < GATHERED_BYTES_MAX) {
        last.writer.bytes(chunk.writer.written());
        last.readings += chunk.readings;
        last.era = later(last.era, chunk.era);
      } else this.#unsynced.push({ ...chunk, origin });
      buffer.syncSoon();
    }
    // Waits for a flush, which limits memory when the disk is slow.
    if (this.#unsynced.length > UNSYNCED_MAX || this.#unsyncedEnds.length > UNSYNCED_MAX) await this.flush();
  }

  /** Broker cursors may be committed only up to this buffer position, since the retiming entries of later records are not durable. */
  get syncedPosition(): number {
    return (this.#unsyncedEnds[0] ?? Number.POSITIVE_INFINITY) - 1;
  }

  /** Resolves once every reading passed to `keep` is durable, or counted as omitted from the provisional log. Never rejects. */
  flush(): Promise<void> {
    const { provisional, buffer } = this.#options;
    const chunks = this.#unsynced.splice(0);
    if (chunks.length === 0) return this.#flushing;
    const bufferEnd = buffer.end;
    this.#flushing = this.#flushing.then(async () => {
      for (const { origin, era, writer, readings } of chunks) {
        const newest = later(this.#known.get(origin)?.get(eraKey(era)), era);
        const held = await provisional.add(origin, newest, writer.written(), readings);
        writer.release();
        this.#progressOf(held).bufferEnd = bufferEnd;
      }
      this.#unsyncedEnds.shift();
      this.#wake();
    });
    return this.#flushing;
  }

  get isSettled(): boolean {
    if (this.#unsyncedEnds.length > 0) return false;
    return [...this.#options.provisional.eras.values()].every((held) => this.#correctionDue(held) === undefined);
  }

  /** Reports a problem while some store has readings at a time that is known to be wrong. */
  problems(): Finding[] {
    const due = [...this.#options.provisional.eras.values()].filter(
      (held) => this.#correctionDue(held) !== undefined && !isAt(this.#progressOf(held).done, markOf(held)),
    );
    if (due.length === 0) return [];
    const readings = due.reduce((sum, held) => sum + held.readings, 0).toLocaleString('en');
    const fault = due.map((held) => this.#progressOf(held).fault).find(Boolean);
    return [findingOf(CAUSE, {}, { count: readings, cause: fault ?? '' })];
  }

  /** Starts the correction loop, which runs only while some readings have unconfirmed timestamps. */
  #wake(): void {
    if (this.#options.provisional.eras.size === 0 || this.#stopped.signal.aborted) return;
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    const { provisional, clock, log } = this.#options;
    const { signal } = this.#stopped;
    let pauseMs = INTERVAL_MS;
    do {
      await delay(clock, pauseMs, signal, 'coarse');
      pauseMs = INTERVAL_MS;
      for (const held of [...provisional.eras.values()]) {
        try {
          if (!signal.aborted) await this.#advance(held);
        } catch (error) {
          const progress = this.#progressOf(held);
          if (progress.fault !== messageOf(error) && !signal.aborted)
            log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to correct timestamps; retrying');
          progress.fault = messageOf(error);
          pauseMs = RETRY_MS;
        }
      }
    } while (provisional.eras.size > 0 && !signal.aborted);
    this.#running = undefined;
  }

  async #advance(held: HeldEra): Promise<void> {
    const { provisional, clock, targets, edits } = this.#options;
    const progress = this.#progressOf(held);
    // The leader may apply an edit (a deletion, rename or merge) to a point while its timestamp is being corrected. So the correction
    // starts over whenever an edit is added or finishes.
    const unfinished = edits.log.unfinished.length;
    const state = `${edits.log.edits.length} ${edits.latestId} ${unfinished}`;
    if (progress.edits !== state) Object.assign(progress, { edits: state, moved: [], done: undefined });
    const correction = this.#correctionDue(held);
    const mark = markOf(held);
    const quietMs = clock.monotonicMs() - progress.changedAtMs;
    if (correction === undefined) {
      // Keeps the era's entries for a while after a step: they identify the devices that have not followed the step yet.
      if (held.era.isOpen || (mark.steps > 0 && quietMs < FOLLOWER_LAG_MS_MAX)) return;
      if (correctionOf(held.era) === undefined) await this.#report(held, held.readings + held.omitted);
      await provisional.release(held);
    } else if (!isAt(progress.done, mark) || held.omitted > 0) await this.#move(held, mark, correction);
    else if (unfinished === 0 && (targets.length === 1 || quietMs >= SWEEP_AFTER_MS))
      await this.#sweep(held, mark, correction);
  }

  async #move(held: HeldEra, mark: Mark, correction: Correction): Promise<void> {
    const { provisional, targets, lacking, letters, replayLetters, clock, log } = this.#options;
    const progress = this.#progressOf(held);
    if (progress.moved.length === 0) await provisional.save(held).catch(() => {});
    // Skips stores that are behind on the buffer, since they would receive the old points after the deletion.
    const behind = lacking(progress.bufferEnd);
    const due = [...targets.keys()].filter((at) => !isAt(progress.moved[at], mark));
    const ready = due.filter((at) => !behind.includes(at));
    const waiting = due.filter((at) => behind.includes(at)).map((at) => targets[at]?.store.name);
    if (waiting.length > 0) progress.fault = `Waiting for ${waiting.join(', ')}.`;
    if (ready.length === 0 && waiting.length > 0) return;
    const followers = await this.#followers(held, mark);
    const errors: unknown[] = [];
    for (const at of ready) {
      const target = targets[at] as RetimeTarget;
      try {
        const since = progress.moved[at] ?? held.settled;
        const result = await this.#pass(held, { since, mark, correction, followers, target, writes: true });
        const { written, removed, remaining, devices } = result;
        const fields = { store: target.store.name, offsetMs: correction.offsetMs, written, removed };
        if (written > 0) log.info(fields, 'moved readings to their true time');
        if (!isAt(progress.refusing.get(at), mark))
          await this.#report(held, remaining, target.store.name, [...devices]);
        if (remaining > 0) progress.refusing.set(at, mark);
        progress.moved[at] = mark;
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
    if (waiting.length > 0) return;
    const entries = provisional.entries(held, 0, mark.below);
    const ids = await lettersOf(letters, entries, (entry) => followers.wrongReading(entry));
    if (ids.size > 0) await replayLetters([...ids], amendment(correction.offsetMs));
    const { omitted } = held;
    held.omitted = 0;
    await this.#report(held, (await provisional.isDamaged(held)) ? null : omitted);
    Object.assign(progress, { done: mark, changedAtMs: clock.monotonicMs(), fault: undefined });
  }

  /** Deletes old points that a store repair has copied back. The era's correction is complete once none are found. */
  async #sweep(held: HeldEra, mark: Mark, correction: Correction): Promise<void> {
    const { provisional, targets, clock, save } = this.#options;
    const progress = this.#progressOf(held);
    const swept = targets.length === 1 ? [] : targets.filter((each, at) => each.deleter && !progress.refusing.has(at));
    const followers = await this.#followers(held, mark);
    let removed = 0;
    for (const target of swept) {
      const pass = { since: held.settled, mark, correction, followers, target, writes: false };
      removed += (await this.#pass(held, pass)).removed;
    }
    progress.changedAtMs = clock.monotonicMs();
    if (removed > 0) return;
    await save();
    await provisional.save({ ...held, settled: mark });
    held.settled = mark;
  }

  async #pass(
    held: HeldEra,
    pass: {
      since: Mark;
      mark: Mark;
      correction: Correction;
      followers: Followers;
      target: RetimeTarget;
      writes: boolean;
    },
  ): Promise<MoveResult> {
    const { provisional, clock, edits, onTouched } = this.#options;
    const { since, mark, correction, followers, target, writes } = pass;
    const era = eraKey(held.era);
    const order = edits.orderIn(era);
    /**
     * The entry's reading, if its timestamp is wrong. Its `receipt` names the last edit before it arrived, so that later edits are applied.
     */
    const received = (entry: Entry): StampedReading | undefined => {
      const reading = followers.wrongReading(entry);
      if (reading === undefined || reading.receipt || edits.latestId === '' || !edits.appliesTo(reading))
        return reading;
      const after = order(reading.tsMs - ('leadMs' in entry ? entry.leadMs : 0)) ?? edits.latestId;
      const names = edits.namesAfter(after);
      // If the gateway logged the reading before learning of a rename, the reading still has the name from the device's MQTT topics.
      const isOutdated = names.has(reading.device) && ![...names.values()].includes(reading.device);
      const device = (isOutdated && names.get(reading.device)) || reading.device;
      return { ...reading, device, receipt: { after, device } };
    };
    const { offsetMs, staleOffsetsMs } = correction;
    let [fromMs, toMs] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
    async function* readings(): AsyncGenerator<StampedReading[]> {
      const from = since.steps === mark.steps ? since.below : 0;
      const batch: StampedReading[] = [];
      for await (const entries of provisional.entries(held, from, mark.below)) {
        for (const reading of entries.map(received)) {
          if (reading === undefined) continue;
          batch.push(reading);
          [fromMs, toMs] = [Math.min(fromMs, reading.tsMs + offsetMs), Math.max(toMs, reading.tsMs + offsetMs + 1)];
        }
        if (batch.length >= BATCH_READINGS_MIN) yield batch.splice(0);
      }
      yield batch;
    }
    const { signal } = this.#stopped;
    const result = await move(readings(), { ...correction, target, edits, era, writes, clock, onTouched, signal });
    const shiftsMs = staleOffsetsMs.map((staleMs) => staleMs - offsetMs);
    if (writes && fromMs < toMs) {
      for (const shiftMs of shiftsMs) this.#options.onRetimed([fromMs, toMs], -shiftMs);
      if (this.onMoved) await this.onMoved([fromMs, toMs], shiftsMs);
      else if (this.unreported.push([[fromMs, toMs], shiftsMs]) > UNREPORTED_MAX) this.unreported.shift();
    }
    return result;
  }

  async #followers(held: HeldEra, { below }: Mark): Promise<Followers> {
    const followers = new Followers(held.era);
    for await (const entries of this.#options.provisional.entries(held, 0, below))
      for (const entry of entries) followers.note(entry);
    return followers;
  }

  #correctionDue(held: HeldEra): Correction | undefined {
    const correction = correctionOf(held.era);
    const isSettled = isAt(held.settled, markOf(held)) && held.omitted === 0;
    return isSettled || !correction?.staleOffsetsMs.length ? undefined : correction;
  }

  /** Reports readings left at a wrong time as a loss, which fails `status` until acknowledged. `count` is null if unknown. */
  async #report({ era }: HeldEra, count: number | null, store?: string, devices: string[] = []): Promise<void> {
    if (count === 0) return;
    const { gateway, delivery, clock, log, save } = this.#options;
    const node = store ?? gateway;
    const loss = {
      id: `${gateway}/mistimed/${era.run}${store ? `/${store}` : ''}`,
      node,
      cause: CAUSE,
      count,
      devices,
    };
    delivery.addLoss(loss, Math.max(0, Math.round(clock.wallMs())), Math.max(0, era.fromMs));
    log.error({ code: CAUSE, node, count, fromMs: era.fromMs }, 'readings remain at a wrong time');
    await save();
  }

  #progressOf(held: HeldEra): Progress {
    const { buffer, clock } = this.#options;
    const progress = this.#progress.get(held) ?? {
      bufferEnd: buffer.end,
      moved: [],
      refusing: new Map<number, Mark>(),
      changedAtMs: clock.monotonicMs(),
    };
    this.#progress.set(held, progress);
    return progress;
  }
}

/** Merges two versions of a clock era into the newer one: an era only gains clock step offsets, and never reopens once closed. */
function later(one: ClockEra | undefined, other: ClockEra): ClockEra {
  if (one === undefined) return other;
  const longer = other.offsetsMs.length > one.offsetsMs.length ? other : one;
  return longer.isOpen && !(one.isOpen && other.isOpen) ? { ...longer, isOpen: false } : longer;
}
