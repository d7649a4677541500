import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { bucketStart, HOUR_MS } from '../../../core/base/time/index.ts';
import {
  ALL_TIME,
  applyEdits,
  covers,
  markOf,
  matchesPattern,
  msOf,
  ofRollup,
  type PointEdit,
  type TimeRange,
} from '../../../core/history/index.ts';
import type { Retiming } from '../../../core/operations/readings-back.ts';
import {
  isDerived,
  MEASUREMENTS,
  type Point,
  ROLLUP_BUCKET_MS,
  ROLLUP_LEVELS,
  type RollupLevel,
  rollupField,
} from '../../../core/protocol/index.ts';
import { DEFAULT_POLICY, type Hole } from '../../../store/engine/index.ts';
import type { Place as StorePlace } from '../../../store/group/member.ts';
import { type Copy, type CopyOptions, copiesIn, partName } from './copies.ts';
import { inferRetimings } from './infer-retimings.ts';
import { engineStore, heldAt, keyOf, lackingIn, type PointStore, pagesOf, type Stretch } from './point-store.ts';

/*
 * Brings readings back from snapshots. It collects the values that the site lacks in a temporary store, newest snapshot first, and then
 * writes them. So the preview is exact, and memory holds only a page. See docs/design/edits.md.
 */

export type StoreHole = Hole & { store: string };
export type Selected = TimeRange & { database: string; devices: readonly string[] };

export interface BringBackOptions extends CopyOptions {
  live: PointStore;
  /** What damage took, or else the readings that the user selected, which come back even if they were deleted. */
  wanted: StoreHole[] | Selected;
  /** The site's edit log. Every edit must be finished. */
  edits: readonly (PointEdit & { id: string })[];
  retimings?: readonly Retiming[];
  nowMs: number;
  /** Resolves with whether to write what was found. Default: yes. */
  confirm?(found: Found): Promise<boolean>;
}

export interface Found {
  devices: Map<string, { readings: number; firstMs: number; lastMs: number }>;
  /** Rollups of expired readings, and points of other measurements. */
  otherPoints: number;
  snapshots: Set<number>;
  /** The holes of which nothing is missing once the points are written. */
  filled: Set<StoreHole>;
}

/** `isReset`: the points are bookkeeping, and overwrite what the site has. */
type Place = StorePlace & { isReset?: true };
type Search = BringBackOptions & {
  copy: Copy;
  staging: PointStore;
  collect(place: Place, points: Point[]): Promise<void>;
};
type Range = Pick<Stretch, 'fromNs' | 'toNs'>;

const MOVED: string[] = [MEASUREMENTS.reading, MEASUREMENTS.gap, MEASUREMENTS.alert];
/** The mark of a reading that no longer counts as deleted. */
const REVIVED = { readings: 0n, numbered: 0n, digest: 0n };
const nsOf = (ms: number): bigint => BigInt(Math.floor(Math.max(ms, ALL_TIME.fromMs))) * 1_000_000n;
const rangeOf = ({ fromMs, toMs }: TimeRange): Range => ({ fromNs: nsOf(fromMs), toNs: nsOf(toMs) - 1n });
const overlaps = (a: Range, b: Range): boolean => a.fromNs <= b.toNs && b.fromNs <= a.toNs;
const clipped = (a: Range, b: Range): Range => ({
  fromNs: a.fromNs > b.fromNs ? a.fromNs : b.fromNs,
  toNs: a.toNs < b.toNs ? a.toNs : b.toNs,
});
const bucketMsOf = ({ policy }: Place): number | undefined => ROLLUP_BUCKET_MS[policy as RollupLevel];
const nameOf = ({ database, policy, measurement, isReset }: Place): string =>
  JSON.stringify([database, policy, measurement, isReset]);
/** The temporary store has a database for each place, so that nothing in it expires or counts as a rollup. */
const staged = (place: Place): Place => ({ ...place, database: nameOf(place), policy: DEFAULT_POLICY });

export async function bringBack(options: BringBackOptions): Promise<Found> {
  const { live, wanted } = options;
  const found: Found = { devices: new Map(), otherPoints: 0, snapshots: new Set(), filled: new Set() };
  const isSelected = !Array.isArray(wanted);
  const engine = await options.open(join(options.folder, 'found'));
  const [staging, series] = [engineStore(engine), new Map<string, Stretch & Place>()];
  async function collect(snapshot: number, place: Place, all: Point[]): Promise<void> {
    const [held, points] = [await heldAt(staging, staged(place), all), await lackingIn(staging, staged(place), all)];
    if (points[0] === undefined) return;
    await staging.write(staged(place), points);
    series.set(nameOf(place) + keyOf(points[0]), { ...place, tags: points[0].tags, ...rangeOf(ALL_TIME) });
    found.snapshots.add(snapshot);
    const times = place.isReset ? [] : points.filter(({ timeNs }) => !held.get(timeNs)).map(msOf);
    if (place.measurement !== MEASUREMENTS.reading || bucketMsOf(place)) {
      found.otherPoints += times.length;
      return;
    }
    const none = () => ({ readings: 0, firstMs: ALL_TIME.toMs, lastMs: ALL_TIME.fromMs });
    const sum = found.devices.getOrInsertComputed(points[0].tags['device'] ?? '', none);
    sum.readings += times.length;
    [sum.firstMs, sum.lastMs] = [Math.min(sum.firstMs, ...times), Math.max(sum.lastMs, ...times)];
  }
  try {
    let open = isSelected ? [] : wanted;
    const isWanted = (range: Range, file: string): boolean =>
      isSelected
        ? sourcesOf(rangeOf(wanted), options.retimings).some((source) => overlaps(range, source))
        : open.some((hole) => (hole.chunk ? overlaps(range, hole) : partName(hole.store, hole.file) === file));
    for await (const copy of isSelected || open[0] ? copiesIn(options, isWanted) : []) {
      const search: Search = {
        ...options,
        copy,
        staging,
        collect: (place, points) => collect(copy.snapshot, place, points),
      };
      if (isSelected) await revive(search, wanted);
      else for (const hole of open) if (await fill(search, hole, wanted)) found.filled.add(hole);
      // An edit after the damage hides the lost points in later snapshots too, so the search goes on for a hole with tombstones.
      open = open.filter((hole) => !found.filled.has(hole) || hole.series.some(({ deleted }) => deleted[0]));
      if (!isSelected && open.length === 0) break;
    }
    if ((await options.confirm?.(found)) === false) return found;
    // Marks go first, so that `status` reports the readings that an interrupted run has not written.
    for (const stretch of [...series.values()].sort((a, b) => Number(!a.isReset) - Number(!b.isReset)))
      for await (const page of pagesOf(staging, { ...stretch, ...staged(stretch) })) {
        const points = stretch.isReset ? page : await lackingIn(live, stretch, page);
        if (points.length > 0) await live.write(stretch, points);
      }
    return found;
  } finally {
    await engine.close();
  }
}

/** Collects the selected values that the site lacks, and cancels their deletion marks. */
async function revive(search: Search, { database, devices, ...times }: Selected): Promise<void> {
  for (const { name: policy } of await search.live.policies(database)) {
    const place = { database, policy, measurement: MEASUREMENTS.reading };
    const range = await keptPart(search, place, rangeOf({ ...times, toMs: times.toMs - (bucketMsOf(place) ?? 1) + 1 }));
    for (const series of seriesIn(search, place)) {
      const { site = search.site, device = '' } = series.names.at(-1) ?? {};
      if (site !== search.site || !devices.some((pattern) => matchesPattern(pattern, device))) continue;
      for await (const page of bucketMsOf(place) ? series.pages(range) : retimed(search, place, series, range)) {
        const moves = series.edits.filter(({ kind }) => kind !== 'delete');
        const lacking = await lackingIn(
          search.live,
          place,
          page.map((point) => applyEdits(point, moves)),
        );
        await search.collect(place, lacking);
        for (const [at, edit] of series.edits.entries()) {
          const tags = series.names[at] ?? {};
          const counted = lacking.filter((point) => !bucketMsOf(place) && covers(edit, tags['device'], msOf(point)));
          const marks = counted.map(({ timeNs }) => markOf({ tags, timeNs }, edit, REVIVED));
          await search.collect({ ...place, measurement: MEASUREMENTS.deletion, isReset: true }, marks);
        }
      }
    }
  }
}

const isIn =
  (range: Range) =>
  ({ timeNs }: Point): boolean =>
    timeNs >= range.fromNs && timeNs <= range.toNs;

/** The points of a page that an offset moves into a range, at their new times. */
function shiftedInto({ fromNs, toNs }: Range, page: Point[], offsetNs: bigint): Point[] {
  const source = { fromNs: fromNs - offsetNs, toNs: toNs - offsetNs };
  if (!overlaps(source, { fromNs: page[0]?.timeNs ?? 0n, toNs: page.at(-1)?.timeNs ?? 0n })) return [];
  return page.filter(isIn(source)).map((one) => ({ ...one, timeNs: one.timeNs + offsetNs }));
}

/** A range, and those that its readings were in before a clock correction. */
function sourcesOf(range: Range, retimings: readonly Retiming[] = []): Range[] {
  const earlier = retimings.map(({ offsetMs, ...times }) => {
    const { fromNs, toNs } = clipped(range, rangeOf(times));
    return { fromNs: fromNs - nsOf(offsetMs), toNs: toNs - nsOf(offsetMs) };
  });
  return [range, ...earlier.filter(({ fromNs, toNs }) => fromNs <= toNs)];
}

/**
 * A series' readings in a range, at their corrected times. A correction moves only some readings, and keeps their nanoseconds. So a reading
 * was moved if the site, a deletion's mark or a newer snapshot has one at exactly its corrected time.
 */
async function* retimed(
  search: Search,
  place: Place,
  series: ReturnType<typeof seriesIn>[number],
  range: Range,
): AsyncGenerator<Point[]> {
  const [{ live, staging, warn, retimings: recorded = [] }, { names, edits }] = [search, series];
  const tags = names.at(-1) ?? {};
  /** Returns a test for whether the site, a deletion's mark or a newer snapshot has a reading at the time of one of these. */
  async function tracesOf(points: Point[]): Promise<(timeNs: bigint) => boolean> {
    const named = points.map((one) => ({ ...one, tags }));
    const traces = [await heldAt(live, place, named), await heldAt(staging, staged(place), named)];
    for (const [at, edit] of edits.entries()) {
      const deleted = points.filter((one) => covers(edit, names[at]?.['device'], msOf(one)));
      const marks = deleted.map((one) => markOf({ ...one, tags: names[at] ?? {} }, edit, {}));
      traces.push(await heldAt(live, place, marks));
    }
    return (timeNs) => traces.some((held) => held.get(timeNs));
  }
  async function* missing(): AsyncGenerator<Point[]> {
    for await (let page of series.pages(range)) {
      for (const { offsetMs, ...times } of [{ ...ALL_TIME, offsetMs: 0 }, ...recorded]) {
        const offsetNs = nsOf(offsetMs);
        const hasTrace = await tracesOf(shiftedInto(rangeOf(times), page, offsetNs));
        page = page.filter(({ timeNs }) => !hasTrace(timeNs + offsetNs));
      }
      yield page;
    }
  }
  async function* present(): AsyncGenerator<Point[]> {
    yield* pagesOf(live, { ...place, tags, ...rangeOf(ALL_TIME) });
    yield* pagesOf(staging, { ...staged(place), tags, ...rangeOf(ALL_TIME) });
  }
  const some = `some readings of ${tags['device']}`;
  const onDoubt = () => warn?.(`${some} equal others at another time, and are duplicates if the clock was corrected`);
  const inferred = await inferRetimings(missing(), present, onDoubt);
  if (inferred[0]) warn?.(`${some} exist at another time, as after a clock correction, and are not added again`);
  const retimings = [...recorded, ...inferred];
  // A device's own round timestamps are never moved, and could match by chance.
  const isMovable = ({ fields, timeNs }: Point) =>
    fields['tq'] === 'none' || 'seq' in fields || timeNs % nsOf(1) !== 0n;
  for (const source of sourcesOf(range, retimings))
    for await (let page of series.pages(source)) {
      for (const { offsetMs, ...times } of retimings) {
        const offsetNs = nsOf(offsetMs);
        const moved = shiftedInto(rangeOf(times), page, offsetNs).filter(isMovable);
        if (moved.length === 0) continue;
        const hasTrace = await tracesOf(moved);
        yield moved.filter(({ timeNs }) => hasTrace(timeNs)).filter(isIn(range));
        page = page.filter(({ timeNs }) => !hasTrace(timeNs + offsetNs));
      }
      yield page.filter(isIn(range));
    }
}

/** Collects a hole's points, except those that were deleted. Resolves with whether this copy accounts for all of them. */
async function fill(search: Search, hole: StoreHole, all: readonly Hole[]): Promise<boolean> {
  const range = await keptPart(search, hole, hole);
  if (isDerived(hole.measurement) || range.fromNs > range.toNs) return true;
  const [lost, bucketMs] = [new Map(hole.series.map(({ key, deleted }) => [key, deleted])), bucketMsOf(hole)];
  const isSame = search.copy.intact.has(partName(hole.store, hole.file, hole.chunk));
  const nearby = all.filter((other) => nameOf(other) === nameOf(hole) && overlaps(other, hole));
  const [pending, unseenEnds] = [[] as (() => Promise<void>)[], new Set([hole.fromNs, hole.toNs])];
  let [lackingRows, deletedRows, isOutdated] = [0, 0, false];
  for (const { names, edits, pages } of seriesIn(search, hole)) {
    const keys = names.map((tags) => keyOf({ ...hole, tags }));
    const tombstones = lost.get(keys.findLast((key) => lost.has(key)) ?? '');
    if (tombstones === undefined) continue;
    // A move, or a deletion of single values, leaves a tombstone over points that it keeps.
    const isRewritten = (hourMs: number): boolean =>
      !lost.has(keys.at(-1) ?? '') ||
      edits.some(
        (edit, at) =>
          edit.kind === 'delete' &&
          covers({ ...edit, fromMs: bucketStart(edit.fromMs, HOUR_MS) }, names[at]?.['device'], hourMs),
      );
    for await (const page of pages(range)) {
      const erased: Point[] = [];
      const left = page.flatMap((point) => {
        unseenEnds.delete(point.timeNs);
        const isBuried = tombstones.some(({ fromNs, toNs }) => point.timeNs >= fromNs && point.timeNs <= toNs);
        const now = applyEdits(point, bucketMs ? edits.map((edit) => ofRollup(edit, point, bucketMs)) : edits);
        if (now.fields !== point.fields && !bucketMs) erased.push(point);
        if (now.measurement === point.measurement && (!isBuried || isRewritten(bucketStart(msOf(point), HOUR_MS))))
          return now;
        deletedRows += Number(isBuried);
        return [];
      });
      const lacking = await lackingIn(search.live, hole, left);
      lackingRows += lacking.length;
      if (lacking.length === 0) isOutdated ||= await differs(search.live, hole, left);
      const collect = () => search.collect(hole, lacking).then(() => resetRollups(search, hole, erased, lacking));
      if (isSame) await collect();
      // If more is missing than the damage explains, something outside the edit log deleted it, and the two cannot be told apart.
      else if (lackingRows > nearby.reduce((sum, { rows }) => sum + rows, 0)) return false;
      else pending.push(collect);
    }
  }
  for (const collect of pending) await collect();
  // If the lost chunk only corrected older values, those show again, and the warning must stay.
  return isSame ? lackingRows > 0 || !isOutdated : unseenEnds.size === 0 && lackingRows + deletedRows >= hole.rows;
}

/**
 * A deletion cannot correct the rollup of readings that it cannot read, and the store keeps a rollup that counts more than the readings.
 * A count of 0 makes the store compute it again, from the `restored` readings.
 */
async function resetRollups(search: Search, place: Place, erased: Point[], restored: Point[]): Promise<void> {
  const policies = erased[0] ? await search.live.policies(place.database) : [];
  for (const policy of ROLLUP_LEVELS.filter((level) => policies.some(({ name }) => name === level))) {
    const bucketOf = (point: Point): bigint => nsOf(bucketStart(msOf(point), ROLLUP_BUCKET_MS[policy]));
    const [stale, rollups] = [new Set(erased.map(bucketOf)), { ...place, policy, isReset: true } as const];
    const points = restored.flatMap((one) => (stale.has(bucketOf(one)) ? { ...one, timeNs: bucketOf(one) } : []));
    const held = await heldAt(search.live, rollups, points);
    const resets = points.flatMap((point) => {
      const counts = Object.keys(point.fields).map((name) => rollupField(name, 'count'));
      return counts.flatMap((name) => (held.get(point.timeNs)?.[name] ? { ...point, fields: { [name]: 0n } } : []));
    });
    await search.collect(rollups, resets);
  }
}

async function differs(store: PointStore, place: Place, points: Point[]): Promise<boolean> {
  const held = await heldAt(store, place, points);
  return points.some(({ timeNs, fields }) =>
    Object.keys(fields).some((name) => `${fields[name]}` !== `${held.get(timeNs)?.[name]}`),
  );
}

/** The part of a range that has not expired and, for rollups, that the store cannot compute from readings. */
async function keptPart({ live, nowMs }: Search, place: Place, { fromNs, toNs }: Range): Promise<Range> {
  const policies = await live.policies(place.database);
  const firstNs = nsOf(nowMs - (policies.find(({ name }) => name === place.policy)?.keepMs ?? 0));
  const isRollup = place.measurement === MEASUREMENTS.reading && bucketMsOf(place);
  const lastNs = isRollup ? nsOf(nowMs - (policies.find(({ isDefault }) => isDefault)?.keepMs ?? 0)) - 1n : toNs;
  return clipped({ fromNs, toNs }, { fromNs: firstNs, toNs: lastNs });
}

/** The copy's series, each with the edits since the snapshot, and in `names` its tags before each of them and today. */
function seriesIn({ copy, site, edits: log }: Search, place: Place) {
  const [{ database, policy, measurement }, store] = [place, engineStore(copy.engine)];
  const isReading = measurement === MEASUREMENTS.reading;
  const later = log.filter(
    ({ id, kind }) => !copy.finished.has(id) && (kind === 'delete' ? isReading : MOVED.includes(measurement)),
  );
  const all = (copy.engine.database(database)?.policy(policy)?.measurement(measurement)?.series() ?? []).map((one) => {
    const tags = Object.fromEntries(one.tags);
    const [edits, names] = [tags['site'] === site ? later : [], [tags]];
    for (const [at, edit] of edits.entries()) {
      const before = names[at] ?? {};
      names.push(edit.kind !== 'delete' && edit.from === before['device'] ? { ...before, device: edit.to } : before);
    }
    return { tags, edits, names };
  });
  return all.map(({ tags, edits, names }) => {
    async function* pages(range: Range): AsyncGenerator<Point[]> {
      // A merge puts a reading at the next nanosecond if the other device has a different one at its time.
      const merges =
        isReading && !bucketMsOf(place) ? [...edits.keys()].filter((at) => names[at] !== names[at + 1]) : [];
      const others = merges.flatMap((at) => all.filter((other) => isDeepStrictEqual(other.names[at], names[at + 1])));
      for await (let page of pagesOf(store, { ...place, ...range, tags })) {
        for (const other of others) {
          const held = await heldAt(
            store,
            place,
            page.map((point) => ({ ...point, tags: other.tags })),
          );
          const isFree = ({ timeNs, fields }: Point): boolean => isDeepStrictEqual(held.get(timeNs) ?? fields, fields);
          page = page.map((point) => (isFree(point) ? point : { ...point, timeNs: point.timeNs + 1n }));
        }
        yield page;
      }
    }
    return { edits, names, pages };
  });
}
