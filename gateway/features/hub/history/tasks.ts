import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type Clock, DAY_MS, delay, minus, type Span } from '../../../../core/base/time/index.ts';
import { outputOf, type StoreConfig } from '../../../../core/clients/store-client/index.ts';
import { ALL_TIME, matchesPattern, type PointEdit } from '../../../../core/history/index.ts';
import {
  byKey,
  digestOf,
  fingerprintOf,
  type HistoryRequest,
  keyOf,
  type Task,
  TOKENS,
  tokenOf,
  VERDICT,
  valuesOf,
  WINDOW,
} from '../../../../core/hub/history.ts';
import { isMeshName, type Point, READING_LIMITS } from '../../../../core/protocol/index.ts';
import { Archive, PAGE_VALUES } from '../../../archive/archive.ts';
import { absentFrom, type TimeSeriesStore } from '../../../outputs/index.ts';
import type { Ownership } from '../lineage/lineage.ts';
import { type Marks, marksOf, ownSpansOf, readMarks } from '../lineage/merge-marks.ts';
import { mixedSpanOf } from '../lineage/moves.ts';
import type { Guard } from '../readings/guard.ts';
import { ALWAYS, type Editor, type HubEdit, type Rewrite, STAGED } from './editor.ts';
import { editorsOf } from './editors.ts';

/** The hub and a site compare readings by a hash and a weighted sum. The sums may differ by this much, since a store may round values. */
const ROUNDING = 1e-8;
const POLL_MS = 1_000;

/** The site that sent a history request, with callbacks that act on that site's data and quota at the hub. */
export interface Caller extends Partial<Guard> {
  site: string;
  /**
   * Protects the readings that the site sent earlier but lost in a reinstallation or restore from the site's edits. If undefined, the site
   * may edit all readings stored under its name.
   */
  ownership?: Ownership | undefined;
  write(points: Point[]): Promise<{ rejected?: number }>;
  /** Counts values that the hub reads from its store for this request against the site's daily quota. */
  charge(values: number): void;
  /** Runs work while no other node edits this site. */
  exclusively(work: (signal: AbortSignal) => Promise<void>): Promise<void>;
  /** Waits until all queued readings have reached the extra outputs. A reading delivered after an edit could bring a deleted value back. */
  drained?(): Promise<void>;
  onChanged(span: Span): void;
  onMoved?(from: string, to: string): Promise<void>;
}

/**
 * Runs sites' history requests against the hub's stores. Readings are deleted only by an edit, by a `prune` request that names them, or by
 * a write that replaces them. A comparison that finds a difference deletes nothing.
 */
export class HistoryTasks {
  readonly #store: TimeSeriesStore;
  readonly #clock: Clock;
  readonly #archive: Archive;
  readonly #editors: Editor[];
  readonly #canDelete: boolean;
  readonly #stopped = new AbortController();
  #tokens = 0;

  constructor(config: { store: StoreConfig; copies: readonly StoreConfig[] }, store: TimeSeriesStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#archive = new Archive(config.store, { clock });
    this.#editors = editorsOf(config, { clock });
    this.#canDelete = Boolean(outputOf(config.store).deletes ?? this.#archive.victoria);
  }

  /** Runs a site's history request. Resolves with the reply: a `VERDICT` code, then any task results. Rejects with the stores' errors. */
  async run(caller: Caller, { task, token, after, isNumeric }: HistoryRequest, points: Point[]): Promise<number[]> {
    if (this.#archive.victoria && !isNumeric) return [VERDICT.numeric];
    if (after !== undefined && !(await this.#awaitToken(caller, 'request', after))) return [VERDICT.lost];
    if (!this.#canDelete && (task.type === 'edit' || task.type === 'prune')) return [VERDICT.unsupported];
    const floorMs = await this.#archive.floorMs(this.#clock.wallMs());
    const ack: number[] = [VERDICT.done];
    if (task.type === 'compare') {
      if ((await this.#archive.count({ tags: { site: [caller.site] }, measurement: STAGED }, ALWAYS)) > 0)
        await this.#change(caller, async () => {});
      const shared = [...(caller.ownership?.shared ?? []), ...(caller.shared?.() ?? [])];
      for (const [span, hash, sum] of task.windows) {
        const own = span[0] < floorMs ? [hash, sum] : digestOf((await this.#read(caller, span)) ?? [], isNumeric);
        if (own[0] === hash && Math.abs((own[1] as number) - sum) <= ROUNDING) ack.push(WINDOW.equal);
        else ack.push(shared.some(([from, to]) => from < span[1] && to > span[0]) ? WINDOW.shared : WINDOW.different);
      }
    } else if (task.type === 'prune') {
      const held = byKey((await this.#read(caller, task.span)) ?? [], isNumeric);
      const prints = new Map([...held].map(([key, same]) => [key, fingerprintOf(same, isNumeric)]));
      const stale = task.suspects.filter(
        ([key, hash, isAtSite]) => hash === 0 || (prints.get(key) === hash) !== isAtSite,
      );
      const [moves, marks] = [caller.ownership?.moves, await this.#marks(caller, task.span, isNumeric)];
      const keys = stale.flatMap(([key, hash]) =>
        hash === 0 && moves ? [key, ...moves.mergedKeysOf(key, marks, held)] : key,
      );
      await this.#remove(
        caller,
        task.span,
        [...new Set(keys)].flatMap((key) => held.get(key) ?? []),
      );
    } else if (task.type === 'write') {
      let due = points;
      if (task.isFillOnly) {
        const held = await this.#read(caller, task.span);
        due = held ? absentFrom(held, points, (point) => keyOf(point, isNumeric)) : [];
      } else if (isNumeric) due = await this.#missing(caller, task.span, points);
      const { rejected } = await caller.write(due);
      const moves = task.isOrdered && this.#canDelete && !rejected ? caller.ownership?.moves : undefined;
      const marks = await this.#marks(caller, task.span, isNumeric);
      const duplicates = await moves?.duplicatesOf(points, () => this.#read(caller, task.span), isNumeric, marks);
      await this.#remove(caller, task.span, duplicates ?? []);
      if (rejected) ack.push(1);
    } else if (task.type === 'align') await this.#align(caller, task.moves);
    // The hub recognizes an applied edit by a token in the store, which expires with the retention period. So a resent edit from before
    // that period (`floorMs`) is skipped, or it might be applied twice.
    else if (!task.isRepeated || task.edit.atMs >= floorMs) {
      await this.#edit(caller, task);
      if (caller.ownership?.shared.length) ack.push(1);
    }
    await this.#putToken(caller, 'request', token);
    return ack;
  }

  /** Runs a change by the hub's operator under the site's lock. */
  rewrite(caller: Caller, work: Rewrite): Promise<void> {
    return this.#change(caller, (signal) => work((change) => this.#inEach(change, caller.drained?.()), signal));
  }

  async close(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#archive, ...this.#editors].map((each) => each.close()));
  }

  #edit(caller: Caller, { id, edit }: Extract<Task, { type: 'edit' }>): Promise<void> {
    const [token, moves] = [tokenOf(id), caller.ownership?.moves];
    return this.#change(caller, async (signal) => {
      const known = moves?.get(token);
      // A token in the store means that the edit was applied. The exception is a rename or merge that the hub reversed after a restore
      // (`lostMs`): the site may have regained it from another backup, so it must be applied again.
      const isDone = known?.lostMs === undefined && (await this.#hasToken(caller, 'edit', token));
      if (isDone && (known || edit.kind === 'delete')) return;
      if (edit.kind === 'delete') await this.#apply(caller, id, edit, signal);
      else {
        const mixed =
          edit.kind === 'merge' && moves && !known ? await mixedSpanOf(this.#archive, caller.site, edit) : undefined;
        // Writes a marker point for each reading that the merge will move, so that the merge can be reversed. This precedes `moves.save`,
        // so a retry that finds the merge saved (`known`) need not write the markers again.
        if (edit.kind === 'merge' && moves && !isDone && (!known || known.lostMs))
          for await (const marks of marksOf(this.#archive, caller.site, id, edit, known !== undefined))
            await this.#store.write(marks, signal);
        const move = { ...edit, token, mixed, ...known };
        await moves?.save(move);
        if (isDone) return;
        await this.#apply(caller, id, { ...edit, atMs: (edit.kind === 'rename' && move.lostMs) || edit.atMs }, signal);
        await moves?.save({ ...move, lostMs: undefined });
      }
      await this.#putToken(caller, 'edit', token);
    });
  }

  /**
   * Reverses the device renames and merges that the hub applied, but that the site lost by restoring an older backup. `tokens` identifies
   * those that the site still has. Time ranges in which both merged devices had readings are skipped; they are corrected when the site
   * resends its readings.
   */
  async #align(caller: Caller, tokens: number[]): Promise<void> {
    const moves = caller.ownership?.moves;
    if (!moves?.missingFrom(tokens).length) return;
    await this.#change(caller, async (signal) => {
      const atMs = Math.round(this.#clock.wallMs()) + READING_LIMITS.futureMsMax;
      for (const move of moves.missingFrom(tokens)) {
        const { kind, from: to, to: from, token, mixed } = move;
        const skipped = mixed && (await ownSpansOf(this.#archive, caller.site, move, mixed));
        await this.#apply(caller, `lost ${token}`, { kind, from, to, atMs }, signal, skipped);
        await moves.save({ ...move, lostMs: atMs });
      }
    });
  }

  /**
   * Applies an edit to every store. A deletion skips the periods that may hold readings which the site lost in a restore or reinstallation
   * (`shared`); for those, the site names the readings to delete one by one. A rename or merge skips other installations' periods
   * (`foreign`) but does move readings lost in a restore, since a meter split between two names would be counted twice.
   */
  async #apply(caller: Caller, id: string, given: PointEdit, signal: AbortSignal, skipped?: Span[]): Promise<void> {
    const { site, ownership } = caller;
    const known = await this.#archive.devices(site);
    // A name that contains `..` belongs to a device that reaches the site through an MQTT bridge. Wildcards do not select those.
    const selects = (name: string) => (one: string) => !name.includes('..') && matchesPattern(one, name);
    const patterns = given.kind === 'delete' ? given.devices : [given.from];
    const devices = [
      ...new Set([...patterns.filter(isMeshName), ...known.filter((name) => patterns.some(selects(name)))]),
    ];
    const spans =
      given.kind === 'delete'
        ? minus([[given.fromMs, given.toMs]], ownership?.shared ?? [])
        : minus([[ALL_TIME.fromMs, given.atMs + 1]], [...(ownership?.foreign ?? []), ...(skipped ?? [])]);
    if (devices.length === 0) return;
    const days = await this.#archive.days({ tags: { site: [site], device: devices } }, ALWAYS);
    for (const count of days.values()) caller.charge(count);
    if (given.kind === 'delete' && minus([[given.fromMs, given.toMs]], spans).length > 0)
      caller.expectList?.(id, devices, [given.fromMs, given.toMs]);
    for (const [fromMs, toMs] of spans) {
      const edit: HubEdit =
        given.kind === 'delete' ? { ...given, devices, fromMs, toMs } : { ...given, fromMs, atMs: toMs - 1 };
      // Returns early if the hub's operator has undone this edit, so that board pins and alert events are not moved either.
      if ((await caller.beforeEdit?.(id, edit, signal)) === false) return;
      await this.#inEach((editor) => editor.apply(site, edit, signal), caller.drained?.());
      for (const dayMs of days.keys()) caller.onChanged([Math.max(fromMs, dayMs), Math.min(toMs, dayMs + DAY_MS)]);
    }
    if (given.kind !== 'delete' && !skipped) await caller.onMoved?.(given.from, given.to);
  }

  /**
   * For VictoriaMetrics, which does not overwrite: returns the points that the hub lacks, and deletes the stored ones that they replace.
   */
  async #missing(caller: Caller, span: Span, points: Point[]): Promise<Point[]> {
    const held = byKey((await this.#read(caller, span)) ?? [], true);
    const [missing, replaced]: [Point[], Point[]] = [[], []];
    for (const [key, sent] of byKey(points, true)) {
      const own = held.get(key) ?? [];
      if (own.length > 0 && fingerprintOf(own, true) === fingerprintOf(sent, true)) continue;
      const [has, gets] = [valuesOf(own, true), valuesOf(sent, true)];
      const fields = new Set([...gets.values()].map(([field]) => field));
      const isReplaced = [...has.values()].every(([field]) => fields.has(field));
      if (isReplaced && [...has.keys()].some((value) => !gets.has(value))) replaced.push(...own);
      if (isReplaced || [...gets.keys()].some((value) => !has.has(value))) missing.push(...sent);
    }
    await this.#remove(caller, span, replaced);
    return missing;
  }

  async #remove(caller: Caller, span: Span, points: Point[]): Promise<void> {
    if (points.length === 0) return;
    const tags = { site: [caller.site], device: [...new Set(points.map((one) => one.tags['device'] as string))] };
    if (this.#archive.victoria) caller.charge(await this.#archive.count({ tags }, ALWAYS));
    // Drains the queue to the extra outputs before deleting anything. If draining failed after the main store had deleted the readings, a
    // retry would no longer find them, and they would stay in the extra outputs.
    await caller.drained?.();
    await this.#change(caller, async (signal) => {
      const gone = (await caller.beforeRemove?.(points)) ?? points;
      if (gone.length > 0) await this.#inEach((editor) => editor.remove(caller.site, gone, signal));
    });
    caller.onChanged(span);
  }

  #change(caller: Caller, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    return caller.exclusively(async (lost) => {
      const signal = AbortSignal.any([lost, this.#stopped.signal]);
      // Some stores acknowledge writes before flushing them. Waits one flush interval, so that the queries in `work` see those writes.
      if (this.#store.volatility) await delay(this.#clock, (await this.#store.volatility.current()).flushMs, signal);
      for (const editor of this.#editors) await editor.recover(caller.site, signal);
      await work(signal);
    });
  }

  /**
   * Applies `change` to every reachable store, and rejects if any store failed. With several stores it makes two passes, since replica
   * repair may meanwhile copy old readings from a store that is not yet changed to one that is.
   */
  async #inEach(change: (editor: Editor) => Promise<void>, drained?: Promise<void>): Promise<void> {
    const errors: unknown[] = [];
    await drained?.catch((error) => errors.push(error));
    for (let pass = 0; pass < Math.min(2, this.#editors.length); pass++) {
      for (const editor of this.#editors) await change(editor).catch((error) => errors.push(error));
      if (errors.length > 0) throw errors[0];
    }
  }

  /** Reads the site's stored points in `span`, and charges them to its quota. Undefined if there are too many to load at once. */
  async #read({ site, charge }: Caller, span: Span): Promise<Point[] | undefined> {
    const series = { tags: { site: [site] } };
    const count = await this.#archive.count(series, span);
    charge(count);
    return count > 8 * PAGE_VALUES ? undefined : this.#archive.read(series, span);
  }

  async #marks({ site, ownership }: Caller, span: Span, isNumeric: boolean): Promise<Marks> {
    return ownership?.moves.hasLostMerge
      ? readMarks(this.#archive, site, span, isNumeric)
      : { both: new Set(), moved: new Set() };
  }

  #hasToken({ site }: Caller, field: string, token: number): Promise<boolean> {
    return this.#archive.has({ tags: { site: [site] }, measurement: TOKENS }, ALWAYS, field, token);
  }

  async #awaitToken(caller: Caller, field: string, token: number): Promise<boolean> {
    let leftMs = (await this.#store.volatility?.current())?.flushMs ?? 0;
    for (; !(await this.#hasToken(caller, field, token)); leftMs -= POLL_MS) {
      if (leftMs <= 0) return false;
      await delay(this.#clock, POLL_MS, this.#stopped.signal);
    }
    return true;
  }

  async #putToken({ site }: Caller, field: string, token: number): Promise<void> {
    const timeNs = BigInt(Math.floor(this.#clock.wallMs())) * 1_000_000n + BigInt(this.#tokens++ % 1_000_000);
    const [refusal] = (
      await this.#store.write([{ measurement: TOKENS, tags: { site }, fields: { [field]: token }, timeNs }])
    ).rejected;
    if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', refusal.reason);
  }
}
