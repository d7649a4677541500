import { isDeepStrictEqual } from 'node:util';
import { crc32 } from 'node:zlib';
import {
  bucketStart,
  type Clock,
  DAY_MS,
  delay,
  HOUR_MS,
  MINUTE_MS,
  minus,
  type Span,
  union,
} from '../../../core/base/time/index.ts';
import { equalSpans, type StoreDays } from '../../../core/clients/store-client/index.ts';
import { type FencingToken, isDerived, MEASUREMENTS, type Point } from '../../../core/protocol/index.ts';
import type { QuerySeries, TimeSeriesStore } from '../types.ts';
import {
  absentFrom,
  cellOf,
  type Digests,
  digestStatement,
  digestsIn,
  groupOf,
  hasMore,
  lackingIn,
  pointsStatement,
  type RepairField,
  type RepairPlace,
  type Stretch,
  sourceOf,
} from './digest.ts';
import { type RepairPolicy, settlePolicies } from './policies.ts';
import type { ExactSeries, RepairSide } from './side.ts';

/** Limits on the days and on the fields that one digest query covers. */
const STRETCH_DAYS = 7;
const FIELDS_PER_STATEMENT = 20;
/** Limit on points per query response; an hour with more points is copied in several queries. */
const POINTS_MAX = 20_000;
/** Limit on the devices named in one query. If more devices differ, the query reads all devices. */
const DEVICES_NAMED_MAX = 50;

/** A write-only output cannot be compared, so it is sent every raw point. */
type RepairTarget = RepairSide | Pick<TimeSeriesStore, 'write'>;

export interface RepairOptions {
  fence?: FencingToken;
  clock: Clock;
  signal: AbortSignal;
  /** The range to compare. It should exclude recent points, which may still be in flight. */
  span: Stretch;
  /** Skips rollups, for a target that has none. */
  isDefaultOnly?: boolean;
  /** Writes no points, and counts as `copied` those that the target lacks. */
  isDryRun?: boolean;
  /** By default the newest days come first, since those are queried most. */
  isOldestFirst?: boolean;
  /** Selects the devices to repair. For a series without a device, `device` is empty, so select by measurement. Default: all. */
  isWanted?: (device: string, measurement: string) => boolean;
  /** Changes or omits each point, for a source that has not had the site's deletions and renames. */
  edit?: (points: Point[], policy: string) => Promise<Point[]>;
  /**
   * A cache to pass to every run. For each day whose minute rollups needed no repair, it holds a checksum of both stores' hashes, and later
   * runs skip the day until that changes. Comparing the two hashes is not enough: they differ even for equal data if one store computes on
   * demand a rollup that the other has stored.
   */
  equalMinutes?: Map<number, number>;
  /** Called with the timestamp of each copied reading. */
  onCopied?: (atMs: number) => void;
  /** `days` counts each measurement's days separately. */
  onProgress?: (counts: Readonly<RepairCounts>, days: Readonly<{ done: number; total: number }>) => void;
}

export interface RepairCounts {
  /** The number of (device, time window) digests compared. */
  compared: number;
  differed: number;
  /** Points written, including any that the target already had. */
  copied: number;
  refused: number;
  /** The timestamp that the comparison has reached. */
  atMs: number;
}

/**
 * Anti-entropy: skips the days with equal hashes, compares per-device digests by day, then by hour, and copies the hours that differ. Runs at a 50% duty cycle to
 * leave room for live traffic. Rejects if a store is unreachable; copying is idempotent, so a rerun is safe.
 */
export async function repair(from: RepairSide, to: RepairTarget, options: RepairOptions): Promise<RepairCounts> {
  return new Repair(from, to, options).run();
}

/** A measurement to repair. `other` is its retention policy's name in the target store. */
type Place = RepairPlace & Pick<RepairPolicy, 'other' | 'isDefault' | 'keepMs'>;

/** The devices for which the target lacks data, and their number of points. */
interface Lack {
  devices: Set<string>;
  /** The devices whose values in the target are not replaced: it has more of them, or the source is damaged and may show older ones. */
  kept: Set<string>;
  points: number;
}

class Repair {
  readonly #from: RepairSide;
  readonly #to: RepairTarget;
  readonly #options: RepairOptions;
  readonly #counts: RepairCounts;
  readonly #days = { done: 0, total: 0 };
  /** The checksums by day to save in `options.equalMinutes` when the run ends. A day is removed if its minute rollups need repair. */
  readonly #minuteHashes = new Map<number, number>();
  #isEmbedded = false;
  #minutesKeepMs = 0;

  constructor(from: RepairSide, to: RepairTarget, options: RepairOptions) {
    this.#from = from;
    this.#to = to;
    this.#options = options;
    this.#counts = { compared: 0, differed: 0, copied: 0, refused: 0, atMs: options.span[1] };
  }

  async run(): Promise<RepairCounts> {
    const { clock, span, signal } = this.#options;
    const policies = await settlePolicies(this.#from, 'readExact' in this.#to ? this.#to : undefined, this.#options);
    const due: [Place, Stretch][] = [];
    this.#isEmbedded = 'startedMs' in this.#to && (await this.#to.startedMs(signal)) !== undefined;
    this.#minutesKeepMs = policies.find(({ name }) => name === '1m')?.keepMs ?? Number.POSITIVE_INFINITY;
    // `rawFromMs` is at least about a day after the retention cutoff, since older readings may expire before they are copied.
    const rawKeepMs = policies.find(({ isDefault }) => isDefault)?.keepMs ?? 0;
    const rawFromMs = Math.max(span[0], bucketStart(clock.wallMs() - rawKeepMs + DAY_MS, HOUR_MS));
    for (const policy of policies) {
      const oldestMs = Math.max(span[0], this.#oldestMs(policy));
      for (const place of await this.#places(policy)) {
        for (const stretch of this.#inOrder(await this.#inDoubt(place, [oldestMs, span[1]], rawFromMs))) {
          const bounds = await this.#boundsOf(place, stretch);
          if (bounds !== undefined) due.push([place, bounds]);
        }
      }
    }
    this.#days.total = due.reduce((sum, [, bounds]) => sum + daysIn(bounds), 0);
    for (const [place, bounds] of due) await this.#repairPlace(place, bounds);
    for (const [day, hash] of this.#minuteHashes) this.#options.equalMinutes?.set(day, hash);
    await this.#copyWarnings();
    return this.#counts;
  }

  /** The target may now have the rollups of readings that the source has lost, and must warn of them too. */
  async #copyWarnings(): Promise<void> {
    const [to, { signal, isDryRun }] = [this.#to, this.#options];
    if (isDryRun || !this.#isEmbedded || !('lostHours' in to)) return;
    // `lost` is a part of `doubted`.
    for (const list of ['doubted', 'lost'] as const) {
      const hours = await this.#from.lostHours?.([], list, signal);
      if (!hours?.length) return;
      await to.lostHours?.(hours, list, signal);
    }
  }

  /**
   * The oldest time to repair, a little after the retention cutoff. From a partly expired hour, the target would get only some readings and
   * compute a wrong rollup.
   */
  #oldestMs({ keepMs, isDefault }: Pick<Place, 'keepMs' | 'isDefault'>): number {
    const expiredMs = this.#options.clock.wallMs() - keepMs;
    if (!this.#isEmbedded) return bucketStart(expiredMs + DAY_MS, HOUR_MS);
    // The repair of raw readings (`isDefault`) may start mid-hour if minute rollups are kept at least a day longer. Those rollups are
    // copied too, and cover the expired part of the hour.
    const stepMs = isDefault && this.#minutesKeepMs >= keepMs + DAY_MS ? MINUTE_MS : HOUR_MS;
    return bucketStart(expiredMs + MINUTE_MS + stepMs, stepMs);
  }

  /** The range without the days that have the same hashes in both stores. */
  async #inDoubt({ policy, other, measurement }: Place, stretch: Stretch, rawFromMs: number): Promise<Stretch[]> {
    const [to, { signal }] = [this.#to, this.#options];
    if (stretch[1] - stretch[0] < DAY_MS || !('days' in to)) return [stretch];
    const target = await to.days?.(other, measurement, signal);
    const source = target && (await this.#from.days?.(policy, measurement, signal));
    if (!source) return [stretch];
    // Hashes omit minute rollups that are computed on demand. Before `rawFromMs` the target lacks the readings to compute them, so that
    // range is compared even if the hashes match.
    const { unwrittenFromMs = rawFromMs } = source;
    const unchanged = isMinutes({ policy, measurement }) ? this.#unchangedDays(source, target, stretch) : [];
    const equal = union(equalSpans([source], [target]), unchanged);
    return minus([[...stretch]], unwrittenFromMs < rawFromMs ? minus(equal, [[unwrittenFromMs, rawFromMs]]) : equal);
  }

  /** The days on which an earlier run found the minute rollups equal, and neither store has changed them since. */
  #unchangedDays(source: StoreDays, target: StoreDays, [fromMs, toMs]: Stretch): Span[] {
    const [own, other] = [source, target].map(({ summaries }) => Map.groupBy(summaries, ({ day }) => day));
    const unchanged: Span[] = [];
    for (const [day, summaries] of own ?? []) {
      const span: Span = [day * DAY_MS, (day + 1) * DAY_MS];
      const hash = crc32(JSON.stringify([source.placement, target.placement, summaries, other?.get(day)]));
      if (this.#options.equalMinutes?.get(day) === hash) unchanged.push(span);
      else if (span[0] >= fromMs && span[1] <= toMs) this.#minuteHashes.set(day, hash);
    }
    return unchanged;
  }

  async #places({ name: policy, other, isDefault, keepMs }: RepairPolicy): Promise<Place[]> {
    const { signal } = this.#options;
    const places: Place[] = [];
    for (const measurement of columnIn(await this.#from.query('SHOW MEASUREMENTS', signal), 'name')) {
      if (isDerived(measurement)) continue;
      const source = sourceOf(policy, measurement);
      const answer = await this.#from.query(`SHOW FIELD KEYS FROM ${source}`, signal);
      const fields = answer.flatMap(({ values }) =>
        values.map(([name, type]): RepairField => ({ name: String(name), type: type as RepairField['type'] })),
      );
      if (fields.length > 0) places.push({ policy, other, isDefault, keepMs, measurement, fields });
    }
    return places;
  }

  async #boundsOf({ policy, measurement }: RepairPlace, [fromMs, toMs]: Stretch): Promise<Stretch | undefined> {
    const source = sourceOf(policy, measurement);
    const ends: bigint[] = [];
    for (const order of ['ASC', 'DESC']) {
      const time = `time >= ${Math.floor(fromMs)}ms AND time < ${toMs}ms`;
      const statement = `SELECT * FROM ${source} WHERE ${time} ORDER BY time ${order} LIMIT 1`;
      const [series] = await this.#paced(() => this.#from.readExact(statement, this.#options.signal));
      const row = series?.rows[0];
      if (row === undefined) return undefined;
      ends.push(row.timeNs);
    }
    const [firstMs, lastMs] = ends.map((end) => Number(end / 1_000_000n)) as [number, number];
    return [Math.max(firstMs, Math.floor(fromMs)), Math.min(lastMs + 1, toMs)];
  }

  async #repairPlace(place: Place, [firstMs, endMs]: Stretch): Promise<void> {
    const starts: number[] = [];
    for (let ms = bucketStart(firstMs, DAY_MS); ms < endMs; ms += STRETCH_DAYS * DAY_MS) starts.push(ms);
    for (const fromMs of this.#inOrder(starts)) {
      const toMs = Math.min(endMs, fromMs + STRETCH_DAYS * DAY_MS);
      const days = await this.#lacking(place, [Math.max(fromMs, firstMs), toMs], DAY_MS);
      for (const dayMs of this.#inOrder([...days.keys()].sort((a, b) => a - b))) {
        if (isMinutes(place)) this.#minuteHashes.delete(dayMs / DAY_MS);
        const day: Stretch = [Math.max(dayMs, firstMs, this.#oldestMs(place)), Math.min(dayMs + DAY_MS, toMs)];
        if (day[0] >= day[1]) continue;
        for (const { fromMs, toMs, ...found } of joined(await this.#lacking(place, day, HOUR_MS))) {
          await this.#copy(place, [Math.max(fromMs, day[0]), Math.min(toMs, day[1])], found);
        }
      }
      this.#days.done += daysIn([fromMs, toMs]);
      this.#counts.atMs = fromMs;
      this.#tell();
    }
  }

  /** The windows in which the target lacks data, by start time. */
  async #lacking(place: Place, stretch: Stretch, windowMs: number): Promise<Map<number, Lack>> {
    const { signal, isDryRun, isWanted = () => true } = this.#options;
    let isDamaged = false;
    const found = new Map<number, Lack>();
    for (let start = 0; start < place.fields.length; start += FIELDS_PER_STATEMENT) {
      const fields = place.fields.slice(start, start + FIELDS_PER_STATEMENT);
      const ask = async (side: RepairTarget, policy: string, onWarning?: () => void): Promise<Digests> => {
        if (!('readExact' in side)) return new Map();
        const statement = digestStatement({ ...place, policy, fields }, stretch, windowMs);
        return digestsIn(await side.readExact(statement, signal, onWarning), fields);
      };
      const [own, other] = await this.#paced(() => {
        return Promise.all([ask(this.#from, place.policy, () => (isDamaged = true)), ask(this.#to, place.other)]);
      });
      this.#counts.compared += own.size;
      for (const key of lackingIn(other, own)) {
        const { windowMs: at, device } = cellOf(key);
        if (!isWanted(device, place.measurement)) continue;
        const cell = found.getOrInsertComputed(at, () => ({ devices: new Set(), kept: new Set(), points: 0 }));
        const [here = [], there = []] = [own.get(key), other.get(key)];
        if (other.has(key) && (isDryRun || isDamaged || hasMore(there, here, { ...place, fields })))
          cell.kept.add(device);
        if (cell.devices.has(device)) continue;
        cell.devices.add(device);
        cell.points += Math.max(...[...here, ...there].map(({ count }) => count));
      }
    }
    return found;
  }

  async #copy(
    place: Place,
    [fromMs, toMs]: Stretch,
    { devices, kept, points, windows }: Lack & { windows: number },
  ): Promise<void> {
    const { signal, fence, edit, onCopied, isDryRun } = this.#options;
    const differing = new Set<string>();
    const stepMs = Math.ceil((toMs - fromMs) / Math.ceil(points / POINTS_MAX));
    for (let startMs = fromMs; startMs < toMs; startMs += stepMs) {
      const step: Stretch = [startMs, Math.min(startMs + stepMs, toMs)];
      await this.#paced(async () => {
        const own = await this.#read(this.#from, place, step, devices);
        const read = absentFrom(
          await this.#read(this.#to, { ...place, policy: place.other, fields: [] }, step, kept),
          own,
        );
        for (const { tags } of read) differing.add(groupOf(tags));
        const written = edit ? await edit(read, place.policy) : read;
        this.#counts.copied += written.length;
        if (isDryRun) return;
        const { rejected } = await ('writeTo' in this.#to
          ? this.#to.writeTo(written, { signal, policy: place.other, fence })
          : this.#to.write(written, signal));
        this.#counts.copied -= rejected.length;
        this.#counts.refused += rejected.length;
        if (place.isDefault && onCopied) for (const { timeNs } of written) onCopied(Number(timeNs / 1_000_000n));
      });
      this.#tell();
    }
    this.#counts.differed += differing.size * windows;
  }

  async #read(side: RepairTarget, place: RepairPlace, stretch: Stretch, devices: Set<string>): Promise<Point[]> {
    if (devices.size === 0 || !('readExact' in side)) return [];
    const statement = pointsStatement(place, stretch, devices.size <= DEVICES_NAMED_MAX ? [...devices] : []);
    const series = await side.readExact(statement, this.#options.signal);
    return series.flatMap((one) => (devices.has(groupOf(one.tags)) ? pointsOf(place, one) : []));
  }

  async #paced<T>(work: () => Promise<T>): Promise<T> {
    const { clock, signal } = this.#options;
    signal.throwIfAborted();
    const startMs = clock.monotonicMs();
    const result = await work();
    await delay(clock, clock.monotonicMs() - startMs, signal);
    return result;
  }

  #inOrder<T>(oldestFirst: T[]): T[] {
    return this.#options.isOldestFirst ? oldestFirst : oldestFirst.reverse();
  }

  #tell(): void {
    this.#options.onProgress?.({ ...this.#counts }, this.#days);
  }
}

const isMinutes = ({ policy, measurement }: Pick<Place, 'policy' | 'measurement'>): boolean =>
  policy === '1m' && measurement === MEASUREMENTS.reading;

const daysIn = ([fromMs, toMs]: Stretch): number => Math.ceil(toMs / DAY_MS) - Math.floor(fromMs / DAY_MS);

/** Merges consecutive hours that lack the same devices, so that a lost day is copied in one query. */
function joined(hours: ReadonlyMap<number, Lack>): (Lack & { fromMs: number; toMs: number; windows: number })[] {
  const stretches: (Lack & { fromMs: number; toMs: number; windows: number })[] = [];
  for (const [fromMs, { devices, kept, points }] of [...hours].sort(([a], [b]) => a - b)) {
    const last = stretches.at(-1);
    const isNext = last?.toMs === fromMs && last.points + points <= POINTS_MAX;
    if (isNext && isDeepStrictEqual([last.devices, last.kept], [devices, kept])) {
      last.toMs += HOUR_MS;
      last.points += points;
      last.windows++;
    } else stretches.push({ fromMs, toMs: fromMs + HOUR_MS, devices, kept, points, windows: 1 });
  }
  return stretches;
}

export function pointsOf({ measurement, fields }: RepairPlace, { tags, columns, rows }: ExactSeries): Point[] {
  const types = new Map(fields.map(({ name, type }) => [name, type]));
  const present = Object.fromEntries(Object.entries(tags).filter(([, value]) => value !== ''));
  return rows.map(({ timeNs, values }) => {
    const known: [string, Point['fields'][string]][] = [];
    for (let at = 0; at < columns.length; at++) {
      const name = columns[at] as string;
      const value = values[at];
      if (value === null || value === undefined) continue;
      const isWhole = types.get(name) === 'integer';
      // Converts by the field's declared type, since JSON does not distinguish an integer field from a float one.
      known.push([name, isWhole ? BigInt(value) : typeof value === 'bigint' ? Number(value) : value]);
    }
    return { measurement, tags: present, fields: Object.fromEntries(known), timeNs };
  });
}

function columnIn(answer: readonly QuerySeries[], name: string): string[] {
  return answer.flatMap(({ columns, values }) => values.map((row) => String(row[columns.indexOf(name)])));
}
