import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/errors/index.ts';
import { MEASUREMENTS, type Point, ROLLUP_PARTS, rollupField } from '../../core/protocol/index.ts';
import { pointsOf, type RepairSide } from '../outputs/index.ts';
import type { Move } from './log.ts';
import { fieldsIn, levelsIn, ofDevice, sourceOf } from './queries.ts';

const PAGE_POINTS = 2_000;

export interface MoveOptions {
  site: string;
  store: RepairSide;
  /** Where the points go: `store` itself, or its group if the new name belongs to other members. */
  target: RepairSide;
  measurement?: string;
  signal: AbortSignal;
  onProgress: (text: string) => void;
  /** Durably queues the minutes and hours of these times for the rollup job. InfluxDB does not track its changes. */
  onStaleRollups?: ((timesMs: number[]) => Promise<void>) | undefined;
}

export type Work = Pick<MoveOptions, 'site' | 'signal' | 'onProgress' | 'onStaleRollups'> & {
  limitMsOf: (device: string) => number;
};

/**
 * Copies a device's readings, rollups, alerts and gaps to another name, page by page, and then deletes them. It can be repeated after an
 * interruption. Rejects with the store's errors.
 */
export async function moveHistory(move: Move, options: MoveOptions): Promise<void> {
  const { site, store, signal } = options;
  const since = move.fromMs === undefined ? '' : ` AND time >= ${move.fromMs}ms`;
  const where = ofDevice(site, move.from) + since + (move.untilMs === undefined ? '' : ` AND time < ${move.untilMs}ms`);
  const countReadings = () => store.query(`SELECT count(*) FROM ${sourceOf()} WHERE ${where}`, signal);
  const before = await countReadings();
  for (const policy of [undefined, ...(await levelsIn(store, signal))]) await copy(move, where, policy, options);
  if (!isDeepStrictEqual(await countReadings(), before))
    throw new LatticeError('STORE_BUSY', `Readings of ${move.from} are still arriving.`);
  await store.query(`DELETE FROM ${sourceOf()} WHERE ${where}`, signal);
  // The alerts of groups and of the whole site are stored under the name `site`.
  for (const measurement of move.from === 'site' ? [MEASUREMENTS.gap] : [MEASUREMENTS.gap, MEASUREMENTS.alert]) {
    await copy(move, where, undefined, { ...options, measurement });
    await store.query(`DELETE FROM "${measurement}" WHERE ${where}`, signal);
  }
}

async function copy({ to }: Move, where: string, policy: string | undefined, options: MoveOptions): Promise<void> {
  const { site, store, target, signal, onProgress, measurement = MEASUREMENTS.reading } = options;
  const read = async (side: RepairSide, rest: string): Promise<Point[][]> => {
    const found = await side.readExact(`SELECT * FROM ${sourceOf(policy, measurement)} WHERE ${rest}`, signal);
    const fields = (await fieldsIn(side, policy, measurement)).map(([name, type]) => ({ name, type: type as 'float' }));
    return found.map((series) => pointsOf({ policy: '', measurement, fields }, series));
  };
  const page = `GROUP BY * LIMIT ${PAGE_POINTS}`;
  for (let after = '', copied = 0; ; ) {
    const series = await read(store, `${where}${after} ${page}`);
    // LIMIT applies to each series, so the page ends where the first full one does.
    const ends = series.flatMap((points) => points[PAGE_POINTS - 1]?.timeNs ?? []);
    const endNs = ends.sort((one, other) => Number(one - other))[0];
    const points = series.flat().filter(({ timeNs }) => endNs === undefined || timeNs <= endNs);
    if (points.length === 0) return;
    const times = points.map(({ timeNs }) => timeNs).sort((one, other) => Number(one - other));
    const moved = new Map(points.map((point) => ({ ...point, tags: { ...point.tags, device: to } })).map(keyed));
    const written = new Map(moved);
    const sharedMs: number[] = [];
    // Pages through the target's points of the same time, of which there may be many more.
    for (let fromNs = times[0]; fromNs !== undefined; ) {
      const range = `time >= ${fromNs} AND time <= ${times.at(-1)}`;
      const existing = await read(target, `${ofDevice(site, to)} AND ${range} ${page}`);
      for (const [key, known] of existing.flat().map(keyed)) {
        const point = moved.get(key);
        if (point === undefined) continue;
        if (policy !== undefined) sharedMs.push(Number(point.timeNs / 1_000_000n));
        written.set(key, policy === undefined ? beside(point, known) : fuller(point, known));
      }
      const full = existing.flatMap((each) => each[PAGE_POINTS - 1]?.timeNs ?? []);
      fromNs = full.length === 0 ? undefined : full.reduce((one, other) => (one < other ? one : other)) + 1n;
    }
    if (sharedMs.length > 0) await options.onStaleRollups?.(sharedMs);
    const left = [...written.values()].filter(({ fields }) => Object.keys(fields).length > 0);
    const { rejected } = await target.writeTo(left, { signal, ...(policy && { policy }) });
    const refusal = rejected.find(({ reason }) => !reason.includes('beyond retention'));
    if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', `${target.name}: ${refusal.reason}`);
    copied += points.length;
    onProgress(`${copied} ${policy === undefined ? `${measurement}s` : `${policy} rollups`} copied`);
    if (endNs === undefined) return;
    after = ` AND time > ${endNs}`;
  }
}

function keyed(point: Point): [string, Point] {
  return [`${point.timeNs} ${JSON.stringify(Object.entries(point.tags).sort())}`, point];
}

/** A reading with the timestamp of another one goes a nanosecond later, unless that is its own copy, which a replica may lack. */
function beside(point: Point, known: Point): Point {
  return isDeepStrictEqual(point.fields, known.fields) ? point : { ...point, timeNs: point.timeNs + 1n };
}

/**
 * Keeps the summaries that count at least as much as the target's. Adding them up could not be repeated; the rollup job recomputes a shared
 * bucket from the readings.
 */
function fuller(point: Point, known: Point): Point {
  const suffix = new RegExp(`_(${ROLLUP_PARTS.join('|')})$`);
  const isFuller = ([name]: [string, unknown]): boolean => {
    const count = rollupField(name.replace(suffix, ''), 'count');
    return Number(point.fields[count] ?? 0) >= Number(known.fields[count] ?? 0);
  };
  return { ...point, fields: Object.fromEntries(Object.entries(point.fields).filter(isFuller)) };
}
