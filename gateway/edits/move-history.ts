import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/base/errors/index.ts';
import { ALL_TIME, msOf } from '../../core/history/index.ts';
import { MEASUREMENTS, type Point, ROLLUP_LEVELS, ROLLUP_PARTS, rollupField } from '../../core/protocol/index.ts';
import {
  type EmbeddedStoreClient,
  isBeyondRetention,
  pointsOf,
  type RepairSide,
  readPolicies,
} from '../outputs/index.ts';
import type { Move } from './log.ts';
import { fieldsIn, ofDevice, sourceOf } from './queries.ts';

const PAGE_POINTS = 2_000;
/**
 * `beside` adds nanoseconds to a moved reading's timestamp if the target device has a different reading at that time. To find such
 * collisions, the target is read this far past the end of each page.
 */
const SHIFT_NS_MAX = 1_000n;

export interface MoveOptions {
  site: string;
  store: EmbeddedStoreClient;
  /** Where the points go: `store` itself, or its group if the new name belongs to other members. */
  target: RepairSide;
  measurement?: string;
  signal: AbortSignal;
  onProgress: (text: string) => void;
  /** Durably queues the minute and hour rollups at these times for recomputation, since InfluxDB does not track which are outdated. */
  onStaleRollups?: ((timesMs: number[]) => Promise<void>) | undefined;
}

export type Work = Pick<MoveOptions, 'site' | 'signal' | 'onProgress' | 'onStaleRollups'> & {
  limitMsOf: (device: string) => number;
};

/**
 * Moves a device's readings, rollups, alerts and gaps to another name. What the store cannot move itself is copied page by page, and then
 * deleted. It can be repeated after an interruption. Rejects with the store's errors.
 */
export async function moveHistory(move: Move, options: MoveOptions): Promise<void> {
  const { site, store, target, signal, onProgress } = options;
  const { from, to, fromMs: firstMs = ALL_TIME.fromMs, untilMs: toMs = ALL_TIME.toMs } = move;
  const during = (startMs: number, endMs: number): string =>
    `${ofDevice(site, from)}${startMs > ALL_TIME.fromMs ? ` AND time >= ${startMs}ms` : ''} AND time < ${endMs}ms`;
  for (let fromMs = firstMs, copiedMs = 0; fromMs < toMs;) {
    const step = store === target ? await store.move({ site, from, to, fromMs, toMs }, signal) : undefined;
    if (step !== undefined && step.span === undefined) break;
    const [startMs, endMs] = step?.span ?? [fromMs, toMs];
    // A span that the store did not move itself must be copied. Each consecutive copy is extended by the time copied so far, which about
    // doubles it, so that a long period in which both devices have readings takes few steps.
    fromMs = step?.isMoved ? endMs : Math.min(toMs, endMs + copiedMs);
    copiedMs = step?.isMoved ? 0 : copiedMs + fromMs - startMs;
    if (step?.isMoved) onProgress(`readings moved up to ${dayOf(endMs)}`);
    else await copyReadings(move, during(startMs, fromMs), options);
  }
  // If the device is named `site`, its alerts are not moved, since group and site-wide alerts are stored under that device name too.
  for (const measurement of from === 'site' ? [MEASUREMENTS.gap] : [MEASUREMENTS.gap, MEASUREMENTS.alert]) {
    await copy(move, during(firstMs, toMs), undefined, { ...options, measurement });
    await store.query(`DELETE FROM "${measurement}" WHERE ${during(firstMs, toMs)}`, signal);
  }
}

export const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

async function copyReadings(move: Move, where: string, options: MoveOptions): Promise<void> {
  const { store, signal } = options;
  const countReadings = () => store.query(`SELECT count(*) FROM ${sourceOf()} WHERE ${where}`, signal);
  const before = await countReadings();
  // Copies every retention policy, including those that a user has added, since the DELETE below removes from all of them.
  const others = (await readPolicies(store, store.database, signal)).filter(({ isDefault }) => !isDefault);
  for (const policy of [undefined, ...others.map(({ name }) => name)]) await copy(move, where, policy, options);
  if (!isDeepStrictEqual(await countReadings(), before))
    throw new LatticeError('STORE_BUSY', `Readings of ${move.from} are still arriving.`);
  await store.query(`DELETE FROM ${sourceOf()} WHERE ${where}`, signal);
}

async function copy({ to }: Move, where: string, policy: string | undefined, options: MoveOptions): Promise<void> {
  const { site, store, target, signal, onProgress, measurement = MEASUREMENTS.reading } = options;
  const read = async (side: RepairSide, rest: string): Promise<Point[][]> => {
    const found = await side.readExact(`SELECT * FROM ${sourceOf(policy, measurement)} WHERE ${rest}`, signal);
    const fields = (await fieldsIn(side, policy, measurement)).map(([name, type]) => ({ name, type: type as 'float' }));
    return found.map((series) => pointsOf({ policy: '', measurement, fields }, series));
  };
  const page = `GROUP BY * LIMIT ${PAGE_POINTS}`;
  for (let after = ''; ;) {
    const series = await read(store, `${where}${after} ${page}`);
    // LIMIT applies to each series, so the page ends where the first full one does.
    const ends = series.flatMap((points) => points[PAGE_POINTS - 1]?.timeNs ?? []);
    const endNs = ends.sort((one, other) => Number(one - other))[0];
    const points = series.flat().filter(({ timeNs }) => endNs === undefined || timeNs <= endNs);
    if (points.length === 0) return;
    const times = points.map(({ timeNs }) => timeNs).sort((one, other) => Number(one - other));
    const lastNs = times.at(-1) as bigint;
    const moved = points.map((point) => ({ ...point, tags: { ...point.tags, device: to } }));
    const [movedMs, taken] = [new Set(points.map(msOf)), new Map<string, Point>()];
    // Pages through the target's points of the same time, of which there may be many more.
    for (let fromNs = times[0]; fromNs !== undefined;) {
      const range = `time >= ${fromNs} AND time <= ${lastNs + SHIFT_NS_MAX}`;
      const existing = await read(target, `${ofDevice(site, to)} AND ${range} ${page}`);
      for (const known of existing.flat()) if (movedMs.has(msOf(known))) taken.set(keyOf(known), known);
      const full = existing.flatMap((each) => each[PAGE_POINTS - 1]?.timeNs ?? []);
      fromNs = full.length === 0 ? undefined : full.reduce((one, other) => (one < other ? one : other)) + 1n;
    }
    const isRollup = ROLLUP_LEVELS.some((level) => level === policy);
    const sharedMs = isRollup ? moved.filter((point) => taken.has(keyOf(point))).map(msOf) : [];
    const written = moved.map((point) => (isRollup ? fuller(point, taken.get(keyOf(point))) : beside(point, taken)));
    if (sharedMs.length > 0) await options.onStaleRollups?.(sharedMs);
    const left = written.filter(({ fields }) => Object.keys(fields).length > 0);
    const { rejected } = await target.writeTo(left, { signal, ...(policy && { policy }) });
    const refusal = rejected.find(({ reason }) => !isBeyondRetention(reason));
    if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', `${target.name}: ${refusal.reason}`);
    const reached = dayOf(msOf({ timeNs: lastNs }));
    onProgress(`${policy === undefined ? `${measurement}s` : `${policy} rollups`} copied up to ${reached}`);
    if (endNs === undefined) return;
    after = ` AND time > ${endNs}`;
  }
}

const keyOf = ({ timeNs, tags }: Point): string => `${timeNs} ${JSON.stringify(Object.entries(tags).sort())}`;

/**
 * Shifts a moved reading by nanoseconds until it overwrites no different reading. An identical one is from an earlier attempt, and is
 * written again in case a replica lacks it.
 */
function beside(point: Point, taken: Map<string, Point>): Point {
  const key = keyOf(point);
  const known = taken.get(key);
  if (known !== undefined && !isDeepStrictEqual(point.fields, known.fields))
    return beside({ ...point, timeNs: point.timeNs + 1n }, taken);
  taken.set(key, point);
  return point;
}

/**
 * Where both devices have a rollup for one bucket, keeps the moved metrics that summarize at least as many readings as the target's. Adding
 * the two would not be idempotent. The rollup job later recomputes such a bucket from the readings.
 */
function fuller(point: Point, known: Point | undefined): Point {
  if (known === undefined) return point;
  const suffix = new RegExp(`_(${ROLLUP_PARTS.join('|')})$`);
  const isFuller = ([name]: [string, unknown]): boolean => {
    const count = rollupField(name.replace(suffix, ''), 'count');
    return Number(point.fields[count] ?? 0) >= Number(known.fields[count] ?? 0);
  };
  return { ...point, fields: Object.fromEntries(Object.entries(point.fields).filter(isFuller)) };
}
