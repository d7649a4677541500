import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { crc32, gunzipSync, gzipSync } from 'node:zlib';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../../core/base/files/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { DAY_MS, type Span, union } from '../../../core/base/time/index.ts';
import type { DaySummary, StoreDays } from '../../../core/clients/store-client/index.ts';
import type { MeasurementRecord, PolicyRecord } from '../catalogue/index.ts';
import { toTimeNs } from '../era.ts';
import { readingsBehind } from '../horizon.ts';
import { between } from '../read/index.ts';
import { findPolicy, type StoreState } from '../state.ts';
import type { DaysRequest } from '../types.ts';
import { summarize } from './summarize.ts';
import { DAY_NS, dayOf, dayVersions, nameSums } from './versions.ts';

const EARLIEST_NS = -(2n ** 63n);
const TURN_ROWS = 65_536;
/** Looking up a series costs about as much as reading this many rows. */
const SERIES_ROWS = 64;
/** The summaries are saved once this many rows have been scanned, which limits the work that a restart repeats. */
const UNSAVED_ROWS_MAX = 200_000;
const ID_RANGES_MAX = 16;

export const daysPath = (catalogueFile: string): string => join(dirname(catalogueFile), 'indexes', 'days-1');

interface Entry {
  version: number;
  isHashed: boolean;
  /** `version` includes a checksum of the names of the first `fields` fields, and of the series whose ids are in the ranges `ids`. */
  fields: number;
  ids: Span[];
  summaries: DaySummary[];
}

/**
 * Caches the number of points in each past day, and a hash of their values. A day is scanned again only if its data may have changed. The
 * cache is also saved to a file; if that file is lost, the days are simply scanned again.
 */
export class DaySummaries {
  readonly #state: StoreState;
  readonly #path: string;
  readonly #nowNs: (policy: PolicyRecord) => bigint;
  /** By measurement id. */
  #known: Record<number, [day: number, entry: Entry][]> | undefined;
  #unsavedRows = 0;
  readonly #queue = serial();
  #isClosed = false;

  constructor(state: StoreState, path: string, nowNs: (policy: PolicyRecord) => bigint) {
    this.#state = state;
    this.#path = path;
    this.#nowNs = nowNs;
  }

  /**
   * Returns a measurement's day summaries. Requests run one at a time, so that two of them do not scan the same day. Rejects with
   * LOG_CLOSED if the store closes during a scan.
   */
  read(request: DaysRequest): Promise<Pick<StoreDays, 'fromMs' | 'toMs' | 'unwrittenFromMs' | 'summaries'>> {
    const result = this.#queue(async () => {
      const database = this.#state.catalogue.databases.get(request.database);
      const policy = database && findPolicy(database, request.policy);
      const measurement = policy?.measurements.get(request.measurement);
      // The retention cutoff. While expiry is suspended, it can be earlier than EARLIEST_NS, and `from` is then null (no lower limit).
      const oldestNs = policy?.durationNs ? this.#nowNs(policy) - policy.durationNs : EARLIEST_NS;
      const from = oldestNs > EARLIEST_NS ? Number(oldestNs / BigInt(DAY_NS)) + 1 : null;
      const to = Math.floor(request.nowMs / DAY_MS);
      const unwrittenFromMs = measurement && readingsBehind(measurement) && database?.backlog.unwritten[0]?.[0];
      const isWanted = measurement !== undefined && !request.isAbandoned?.();
      const summaries = isWanted
        ? await this.#refresh(measurement, [from ?? Number.NEGATIVE_INFINITY, to], request)
        : [];
      return { fromMs: from && from * DAY_MS, toMs: to * DAY_MS, unwrittenFromMs, summaries };
    });
    void this.#queue(() => result.then(() => this.#save()));
    return result;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#queue.idle();
  }

  async #refresh(measurement: MeasurementRecord, days: Span, request: DaysRequest): Promise<DaySummary[]> {
    this.#known ??= await readProtectedFile(this.#path)
      .then((bytes): Record<number, [number, Entry][]> => JSON.parse(gunzipSync(bytes).toString()))
      .catch(() => ({}));
    const [saved, { isHashed }] = [this.#known[measurement.id] ?? [], request];
    const before = this.#versions(measurement, days, request);
    const stale = new Map<number, Entry>();
    // Skips building a lookup map in the usual case that `saved` already has the same days in the same order.
    const byDay = before.days.every((day, at) => saved[at]?.[0] === day)
      ? undefined
      : new Map(saved.map((pair) => [pair[0], pair]));
    const entries = before.days.map((day, at): [number, Entry] => {
      const pair = byDay ? byDay.get(day) : saved[at];
      if (pair && pair[1].version === before.of(day, pair[1]) && (pair[1].isHashed || !isHashed)) return pair;
      stale.set(day, { version: -1, isHashed, fields: measurement.fields.size, ids: [], summaries: [] });
      return [day, stale.get(day) as Entry];
    });
    if (stale.size > 0) {
      await this.#scan(measurement, stale, request);
      const after = this.#versions(measurement, days, request);
      for (const [day, entry] of stale)
        if (after.of(day, entry) === before.of(day, entry)) entry.version = after.of(day, entry);
    }
    this.#known[measurement.id] = entries;
    const summaries: DaySummary[] = [];
    for (const { 1: entry } of entries)
      for (const one of entry.summaries) summaries.push(entry.isHashed === isHashed ? one : { ...one, hash: 0 });
    return summaries;
  }

  #versions(measurement: MeasurementRecord, days: Span, { placement, ownersOf }: DaysRequest) {
    const [versions, placed] = [dayVersions(this.#state.points, measurement, ...days), crc32(placement)];
    const all = versions.size > 0 ? [...measurement.seriesByKey.values()] : [];
    const keys = nameSums(all.map(({ id, key }) => [id, key]));
    // A summary without a hash only counts points by site and by the stores that replicate them (`ownersOf`). Its version therefore covers
    // those two instead of the series keys, so that a device's new name alone does not invalidate it.
    const places = nameSums(all.map((series) => [series.id, `${series.tags.get('site')}/${ownersOf(series)}`]));
    const names = nameSums([...measurement.fields].map(([name, { id }]) => [id, name]));
    const of = (day: number, { ids, fields, isHashed }: Entry): number => {
      let sum = (versions.get(day) ?? 0) + names(0, fields) + placed;
      for (const range of ids) sum += (isHashed ? keys : places)(range[0], range[1]);
      return sum;
    };
    return { days: [...versions.keys()], of };
  }

  /**
   * Recomputes the `stale` days one series at a time, which is the order of the data on disk. Yields to the event loop every TURN_ROWS
   * rows, and then starts a new read, since the store may have changed meanwhile.
   */
  async #scan(measurement: MeasurementRecord, stale: Map<number, Entry>, request: DaysRequest): Promise<void> {
    const all = [...measurement.seriesByKey.values()].sort((a, b) => a.id - b.id);
    let rows = 0;
    for (const [from, to] of union(
      [...stale.keys()].map((day) => [day, day + 1]),
      [],
    )) {
      const range = { toNs: BigInt(to) * BigInt(DAY_NS) - 1n, isDescending: false, oldest: undefined };
      for (const series of all) {
        const place = { site: series.tags.get('site') ?? '', owners: request.ownersOf(series) };
        for (let fromNs = BigInt(from) * BigInt(DAY_NS); ; rows = 0) {
          if (this.#isClosed) throw new LatticeError('LOG_CLOSED', 'The store is closed.');
          rows += SERIES_ROWS;
          for (const run of this.#state.points.runs(measurement, series.id, { ...range, fromNs })) {
            for (let at = run.from; at < run.to;) {
              const firstNs = run.timesNs[at] as number;
              const [day, part] = [
                dayOf(run.era, firstNs),
                between(run, firstNs, firstNs - (firstNs % DAY_NS) + DAY_NS - 1),
              ];
              const [entry, key] = [stale.get(day), request.isHashed ? series.key : undefined];
              if (entry) summarize(summaryIn(entry, series.id, day, place), part, measurement.fields, key);
              at = part.to;
            }
            fromNs = toTimeNs(run.era, run.timesNs[run.to - 1] as number) + 1n;
            rows += run.to - run.from;
            this.#unsavedRows += run.to - run.from;
            if (rows >= TURN_ROWS) break;
          }
          if (rows < TURN_ROWS) break;
          await setImmediate();
        }
      }
    }
  }

  /** Saves the summaries with gzip, whose checksum reveals a damaged file. */
  async #save(): Promise<void> {
    if (this.#unsavedRows < UNSAVED_ROWS_MAX) return;
    this.#unsavedRows = 0;
    await writeProtectedFile(this.#path, gzipSync(JSON.stringify(this.#known)));
  }
}

/** Finds or creates the summary that a series counts towards, and adds the series to `ids`. Call it in ascending order of id. */
function summaryIn(
  { ids, summaries }: Entry,
  id: number,
  day: number,
  place: Pick<DaySummary, 'site' | 'owners'>,
): DaySummary {
  const last = ids.at(-1);
  if (last && (last[1] >= id || ids.length === ID_RANGES_MAX)) last[1] = id + 1;
  else ids.push([id, id + 1]);
  const known = summaries.findLast(({ site, owners }) => site === place.site && `${owners}` === `${place.owners}`);
  if (known === undefined) summaries.push({ day, ...place, rows: 0, points: 0, numbered: 0, hash: 0 });
  return known ?? (summaries.at(-1) as DaySummary);
}
