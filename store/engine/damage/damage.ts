import { bucketStart, HOUR_MS, inBuckets, minus, type Span, union } from '../../../core/base/time/index.ts';
import type { SettledLosses } from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { DatabaseRecord, MeasurementRecord, PolicyRecord } from '../catalogue/index.ts';
import type { ChunkFile } from '../chunks/index.ts';
import type { Compactor } from '../compactor.ts';
import { isRollupPolicy } from '../horizon.ts';
import type { StoredFile } from '../points.ts';
import { ALL_TIME } from '../rollup-backlog.ts';
import { findPolicy, type StoreState } from '../state.ts';
import type { Loss, Series, StoreDamage } from '../types.ts';
import { awaitsGateway, distrust, isRebuildable, isRefilled, isRollup, overlaps } from './derived.ts';
import { extentsOf, extentsText, type LostChunk, lostChunksOf, spanOf } from './file-loss.ts';
import { holesOf } from './holes.ts';
import type { LogLoss } from './log-loss.ts';
import type { Scrub } from './scrub.ts';

export interface DamageParts {
  state: StoreState;
  compactor: Pick<Compactor, 'rewrite' | 'sealer'>;
  logLoss: LogLoss;
  scrub: Scrub;
  nowNs(policy: PolicyRecord): bigint;
  wallMs(): number;
  /** Works off a database's rollup backlog. */
  rollUp(database: string): Promise<void>;
}

/** A damaged file, and its unreadable chunks that have not expired. */
interface Found {
  stored: StoredFile;
  policy: PolicyRecord;
  oldestNs: bigint;
  chunks: LostChunk[];
}

const EARLIEST_NS = -(2n ** 63n);
const STILL_COUNTED = 'Damage took some readings of this time. Figures by the minute or hour may still include them.';

const spansOf = ({ stored, chunks }: Found): Span[] => (stored.file.isComplete ? chunks.map(spanOf) : [ALL_TIME]);

/**
 * Tracks data loss. A damaged file stays untouched, as the record of its loss, until the points are restored or rebuilt, or an
 * operator accepts the loss.
 */
export class Damage implements StoreDamage {
  readonly #parts: DamageParts;
  /** The files whose lost rollups are all back, with their number of damaged chunks at that time. */
  readonly #refilled = new WeakMap<ChunkFile, number>();
  #noticed: string | undefined;

  constructor(parts: DamageParts) {
    this.#parts = parts;
  }

  /**
   * Ends the trust in derived data wherever damage has appeared or disappeared since the last call. Any read can meet damage, so call
   * this before relying on derived data. Returns a key that changes with the known damage.
   */
  notice(): string {
    const { points, catalogue } = this.#parts.state;
    let key = '';
    for (const { file } of points.files) if (file.isDamaged) key += `${file.id}:${file.damaged.size} `;
    if (key === this.#noticed) return key;
    this.#noticed = key;
    const found = this.#found();
    // Discards the cached newest values.
    for (const { seriesByKey } of new Set(found.flatMap(({ chunks }) => chunks.map((one) => one.measurement))))
      for (const series of seriesByKey.values()) series.version++;
    for (const database of catalogue.databases.values()) {
      const own = found.filter(({ policy }) => policy.database === database && isRollupPolicy(policy));
      const ofReadings = own.filter(({ policy }) => policy.isDefault).flatMap(spansOf);
      const unfinished: Span = [bucketStart(this.#parts.wallMs(), HOUR_MS), ALL_TIME[1]];
      database.backlog.noteLost(ofReadings);
      database.backlog.noteDoubted(minus(union(inBuckets(ofReadings, HOUR_MS), []), [unfinished]));
      distrust(database);
      database.backlog.damaged = union(own.flatMap(spansOf), []);
      distrust(database);
    }
    return key;
  }

  losses(): Loss[] {
    const { logLoss } = this.#parts;
    const losses = this.#found().flatMap((found) => this.#lossOf(found) ?? []);
    if (logLoss.records === 0) return losses;
    const settle = async (): Promise<void> => {
      for (const database of this.#parts.state.catalogue.databases.values()) this.#noteSettled(database, [ALL_TIME]);
      await this.#compareLost();
      await logLoss.settle(() => this.#invalidateWatches());
    };
    return [...losses, { text: logLoss.text, parts: logLoss.records, extents: undefined, settle }];
  }

  /** Describes the known damage in a range. For rollups, that includes damage to their readings, even once it is accepted. */
  warnings(record: MeasurementRecord, range: { fromNs: bigint; toNs: bigint }, series?: readonly Series[]): string[] {
    const { state, logLoss } = this.#parts;
    const found = logLoss.records > 0 ? [logLoss.text] : [];
    if (record.rollup && record.name === MEASUREMENTS.reading) {
      this.notice();
      const { doubted, unmatched } = record.policy.database.backlog;
      if (overlaps(doubted, range) && overlaps(minus(doubted, minus(doubted, unmatched['1h'])), range))
        found.push(STILL_COUNTED);
    }
    if (!state.points.lacksFiles) return found;
    const read = [
      record,
      record.rollup && findPolicy(record.policy.database, undefined)?.measurements.get(record.name),
    ];
    const isTouched = ({ measurement, firstSeries, lastSeries, fromNs, toNs }: LostChunk): boolean => {
      if (!read.includes(measurement) || fromNs > range.toNs || toNs < range.fromNs) return false;
      const ids = series?.map(({ key }) => measurement.seriesByKey.get(key)?.id ?? -1);
      return ids?.some((id) => id >= firstSeries && id <= lastSeries) ?? true;
    };
    for (const damaged of this.#found()) {
      if (!read.some((one) => one?.policy === damaged.policy)) continue;
      if (damaged.stored.file.isComplete && !damaged.chunks.some(isTouched)) continue;
      const loss = this.#lossOf(damaged, damaged.chunks);
      if (loss !== undefined) found.push(loss.text);
    }
    return found;
  }

  async lostHours(name: string, copied: Span[], list: 'lost' | 'doubted'): Promise<Span[]> {
    const { state, compactor } = this.#parts;
    const database = state.catalogue.databases.get(name);
    if (database === undefined) return [];
    const { backlog } = database;
    this.notice();
    const added = minus(copied, [...backlog[list], ...backlog.matched('1h')]);
    if (added.length === 0) return backlog[list];
    if (list === 'lost') backlog.lost = union(backlog.lost, added, Number.POSITIVE_INFINITY);
    backlog.noteDoubted(added);
    this.#noteSettled(database, added);
    await compactor.sealer.seal();
    return backlog[list];
  }

  settled(database: string): SettledLosses | undefined {
    return this.#parts.state.catalogue.databases.get(database)?.backlog.settled;
  }

  #noteSettled({ backlog }: DatabaseRecord, spans: Span[]): void {
    const { id = 0, spans: earlier = [] } = backlog.settled ?? {};
    const nowMs = Math.floor(this.#parts.wallMs());
    const known = spans.map((span): Span => (span === ALL_TIME ? [span[0], nowMs] : span));
    backlog.settled = { id: Math.max(id + 1, nowMs), spans: union(earlier, known) };
  }

  scrub(bytesMax: number): boolean {
    return this.#parts.scrub.next(bytesMax);
  }

  async repair(): Promise<string[]> {
    const { points } = this.#parts.state;
    const repaired: string[] = [];
    const rebuilt = await this.#rebuild();
    const kept = this.#found().filter((found) => this.#lossOf(found) || found.chunks.some(awaitsGateway));
    const due = points.files.filter((stored) => stored.file.needsRewrite && !kept.some((one) => one.stored === stored));
    // The rebuild met more damage, which it may not have covered.
    if (rebuilt !== this.notice()) return this.repair();
    for (const [{ id, path }, rewrite] of due.map(({ file }) => [file, this.#rewriting(file)] as const)) {
      await rewrite();
      if (!points.files.some(({ file }) => file.id === id)) repaired.push(path);
    }
    return repaired;
  }

  /** Computes damaged rollups again. Resolves with the key of the damage that this covers; see `notice`. */
  async #rebuild(): Promise<string> {
    const { state, rollUp } = this.#parts;
    const key = this.notice();
    for (const { stored, policy, chunks } of this.#found()) {
      const [{ size }, rollups] = [stored.file.damaged, chunks.filter(isRollup)];
      if (rollups.length === 0) continue;
      await rollUp(policy.database.name);
      if (key !== this.notice() || !state.points.files.includes(stored)) return this.#rebuild();
      if (isRefilled(state.points, stored, rollups)) this.#refilled.set(stored.file, size);
    }
    return key;
  }

  #found(): Found[] {
    const { state, nowNs } = this.#parts;
    return state.points.files.flatMap((stored) => {
      if (!stored.file.isDamaged) return [];
      const policies = [...state.catalogue.databases.values()].flatMap(({ policies }) => [...policies.values()]);
      const policy = policies.find(({ id }) => id === stored.policy);
      if (policy === undefined) return [];
      const oldestNs = policy.durationNs === 0n ? EARLIEST_NS : nowNs(policy) - policy.durationNs;
      return { stored, policy, oldestNs, chunks: lostChunksOf(stored.file, policy, oldestNs) };
    });
  }

  /** The loss of some of a file's chunks, by default those that cannot be rebuilt. */
  #lossOf({ stored, policy, oldestNs, chunks }: Found, lost?: LostChunk[]): Loss | undefined {
    const { file } = stored;
    const hasRollupsBack = this.#refilled.get(file) === file.damaged.size;
    lost ??= chunks.filter((chunk) => !isRebuildable(chunk) && !(hasRollupsBack && isRollup(chunk)));
    const extents = extentsOf(lost, oldestNs);
    if (file.isComplete && extents.length === 0) return undefined;
    const what = file.isComplete ? extentsText(extents) : `an unknown part of ${policy.database.name}.${policy.name}`;
    const hint = lost.some(isRollup)
      ? ' These are rollups: the store recomputes those whose readings it still has.'
      : '';
    const rewrite = this.#rewriting(file);
    return {
      text: `${file.path} is ${file.isMissing ? 'missing or unreadable' : 'damaged'}: ${what} cannot be read.${hint}`,
      parts: lost.length + Number(!file.isComplete),
      holes: () => holesOf(stored, policy),
      extents: file.isComplete ? extents : undefined,
      settle: () => {
        if (policy.isDefault) this.#noteSettled(policy.database, spansOf({ stored, policy, oldestNs, chunks }));
        return rewrite();
      },
    };
  }

  /** Finds out which rollups count lost readings, so that their warning takes over from that of the damage, or ends with it. */
  async #compareLost(): Promise<void> {
    this.notice();
    for (const { name, backlog } of this.#parts.state.catalogue.databases.values())
      if (backlog.doubted.length > 0) await this.#parts.rollUp(name);
  }

  /** Marks every meter's consumption for recomputation, since the lost points may include its readings or its stored consumption. */
  #invalidateWatches(): Promise<void> {
    for (const { watches } of this.#parts.state.catalogue.databases.values()) watches.invalidate();
    return this.#parts.compactor.sealer.seal();
  }

  /** Returns a function that rewrites the file without the chunks known to be damaged now, but not any found later. */
  #rewriting({ id, damaged, isComplete }: ChunkFile): () => Promise<void> {
    const entries = [...damaged];
    const { compactor } = this.#parts;
    return async () => {
      // The file is the record of its damage, so the distrust of derived data must be durable before the file goes.
      if (this.notice() !== '') await compactor.sealer.seal();
      await this.#compareLost();
      await compactor.rewrite(id, { entries, isComplete });
      await this.#compareLost();
    };
  }
}
