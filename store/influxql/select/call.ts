import type { CallExpr, Expr, RefExpr, Source } from '../ast.ts';
import { accumulatorsFor, isTransform, type Step, type Transformer, transformerFor } from '../functions/index.ts';
import type { Kind } from '../operators.ts';
import { kindOfRef, kindOfResult, TIME_MIN_NS } from '../plan/index.ts';
import { BYTES } from '../sizes.ts';
import { fillWindows } from './fill.ts';
import { foldPoints } from './fold.ts';
import { integrate } from './integral.ts';
import type { Options, Run } from './options.ts';
import { bySeries, type Point, type Stream } from './points.ts';
import { checkKind, type FoldRequest, foldSources, readSources } from './sources.ts';
import { sortedKeys } from './tags.ts';
import { windowCursor } from './windows.ts';

export const SELECTORS: ReadonlySet<string> = new Set(['first', 'last', 'min', 'max', 'percentile', 'top', 'bottom']);
const NS_PER_S = 1_000_000_000n;

export interface CallScope {
  sources: readonly Source[];
  run: Run;
  /** The statement's only function is a selector, which then keeps its point's timestamp. */
  isSelector: boolean;
  /** Set for SELECT INTO, which stores the tag arguments of top() and bottom() as tags. */
  isWritten: boolean;
}

/** Aggregates over fields share one pass over the data. */
export async function computeCalls(calls: readonly CallExpr[], options: Options, scope: CallScope): Promise<Stream[]> {
  const requests = calls.map(foldRequestOf);
  const shared = requests.filter((request) => request !== undefined);
  const folded = await foldSources(shared, scope.sources, options, scope.run);
  const streams: Stream[] = [];
  let next = 0;
  for (const [at, call] of calls.entries()) {
    const request = requests[at];
    if (request === undefined) streams.push(await computeCall(call, options, scope));
    else {
      const points = folded[next++] as Point[];
      streams.push(perWindow(call, { kind: kindOfResult(call), points }, options, scope));
    }
  }
  return streams;
}

/** Undefined unless the call is an order-independent aggregate of a field. */
function foldRequestOf(call: CallExpr): FoldRequest | undefined {
  const [ref, size] = call.args as [Expr, Expr?];
  if (ref.type !== 'ref' || isTransform(call.name) || ['distinct', 'integral', 'top', 'bottom'].includes(call.name)) {
    return undefined;
  }
  return {
    name: call.name,
    ref,
    size: numberOf(size),
    create: accumulatorsFor(call.name, kindOfRef(ref), { size: numberOf(size) }),
  };
}

async function computeCall(call: CallExpr, options: Options, scope: CallScope): Promise<Stream> {
  if (isTransform(call.name)) return computeTransform(call, options, scope);
  const [first] = call.args as [Expr];
  if (first.type === 'call') {
    const distinct = await computeCall(first, options, scope);
    const points = foldPoints(distinct.points, accumulatorsFor('count', distinct.kind), options, scope.run.reader);
    return perWindow(call, { kind: 'integer', points }, options, scope);
  }
  const ref = first as RefExpr;
  const kind = kindOfRef(ref);
  switch (call.name) {
    case 'distinct': {
      const create = accumulatorsFor('distinct', kind, { isDescending: options.isDescending });
      const points = await foldOne({ name: 'distinct', ref, size: 0, create }, options, scope);
      moveToWindowStarts(points, options);
      return { kind, points };
    }
    case 'integral': {
      const points = await readField(call, ref, options, scope);
      const unitNs = unitOf(call) ?? NS_PER_S;
      return { kind: 'float', points: bySeries(points).flatMap((one) => integrate(one, unitNs, options)) };
    }
    case 'top':
    case 'bottom':
      return { kind, points: await extremePoints(call, ref, kind, options, scope) };
    default: {
      const points = await foldOne(foldRequestOf(call) as FoldRequest, options, scope);
      return perWindow(call, { kind: kindOfResult(call), points }, options, scope);
    }
  }
}

async function foldOne(request: FoldRequest, options: Options, { sources, run }: CallScope): Promise<Point[]> {
  const [points] = await foldSources([request], sources, options, run);
  return points as Point[];
}

async function computeTransform(call: CallExpr, options: Options, scope: CallScope): Promise<Stream> {
  const [first] = call.args as [Expr];
  // Widens the range by one window, since the first result window is computed from the preceding one.
  const before = call.name === 'cumulative_sum' ? 0n : (options.interval?.lengthNs ?? 0n);
  const wider = options.isDescending
    ? { ...options, toNs: options.toNs + before }
    : { ...options, fromNs: options.fromNs - before };
  const input: Stream =
    first.type === 'call'
      ? await computeCall(first, wider, scope)
      : { kind: kindOfRef(first as RefExpr), points: await readField(call, first as RefExpr, wider, scope) };
  const isRate = call.name.endsWith('derivative');
  const unitNs = isRate ? (unitOf(call) ?? options.interval?.lengthNs ?? NS_PER_S) : (unitOf(call) ?? 1n);
  const settings = { kind: input.kind, unitNs, isDescending: options.isDescending, size: numberOf(call.args[1]) };
  scope.run.reader.hold(input.points.length * BYTES.point);
  // A batch has one measurement name, so the tags identify a series.
  const transformers = new Map<string, Transformer>();
  const points: Point[] = [];
  for (const point of input.points) {
    if (point.value === null) continue;
    const transformer = transformers.getOrInsertComputed(point.tags.id, () => transformerFor(call.name, settings));
    const step = transformer(point as Step);
    if (step !== undefined)
      points.push({ name: point.name, tags: point.tags, timeNs: step.timeNs, value: step.value, beside: [] });
  }
  const keepsKind = call.name.endsWith('difference') || call.name === 'cumulative_sum';
  return { kind: keepsKind ? input.kind : call.name === 'elapsed' ? 'integer' : 'float', points };
}

async function readField(call: CallExpr, ref: RefExpr, options: Options, scope: CallScope): Promise<Point[]> {
  const plain: Options = { ...options, rows: { limit: 0, offset: 0 }, beside: [] };
  const points = await readSources(ref, scope.sources, plain, scope.run);
  if (points.length > 0) checkKind({ name: call.name, ref });
  return points;
}

/** With tag arguments, each combination of tag values contributes only its best point. */
async function extremePoints(
  call: CallExpr,
  ref: RefExpr,
  kind: Kind,
  options: Options,
  scope: CallScope,
): Promise<Point[]> {
  const tags = call.args.slice(1, -1) as RefExpr[];
  const create = accumulatorsFor(call.name, kind, { size: numberOf(call.args.at(-1)) });
  if (tags.length === 0) return foldOne({ name: call.name, ref, size: 0, create }, options, scope);
  const names = tags.map((tag) => tag.name);
  const finer = { ...options, groupBy: sortedKeys(options.groupBy, names) };
  const best = call.name === 'top' ? 'max' : 'min';
  const points = await foldOne({ name: best, ref, size: 0, create: accumulatorsFor(best, kind) }, finer, scope);
  if (!scope.isWritten) return foldPoints(points, create, options, scope.run.reader);
  // Aggregation drops tags outside GROUP BY, so each point carries its index to recover them.
  const numbered = points.map((point, at) => ({ ...point, beside: [...point.beside, at] }));
  return foldPoints(numbered, create, options, scope.run.reader).map(
    (point) => points[point.beside.at(-1) as number] as Point,
  );
}

/** Aligns points to their window starts and fills empty windows. */
function perWindow(call: CallExpr, stream: Stream, options: Options, { isSelector, run }: CallScope): Stream {
  if (isSelector && options.interval === undefined) return stream;
  moveToWindowStarts(stream.points, options);
  if (options.interval === undefined || options.fill === 'none') return stream;
  const fill = call.name === 'count' && options.fill === 'null' ? 0 : options.fill;
  return { ...stream, points: fillWindows(stream, fill, options, run) };
}

/**
 * Sets each point's time to its window's start (the epoch if unbounded). Mutates the points, which may be millions and are not
 * shared.
 */
function moveToWindowStarts(points: readonly Point[], options: Options): void {
  const windowAt = windowCursor(options);
  for (const point of points) {
    const { startNs } = windowAt(point.timeNs);
    point.timeNs = startNs === TIME_MIN_NS ? 0n : startNs;
  }
}

export function unitOf(call: CallExpr): bigint | undefined {
  const unit = call.args[1];
  return unit?.type === 'duration' ? unit.ns : undefined;
}

function numberOf(expr: Expr | undefined): number {
  return expr?.type === 'integer' || expr?.type === 'number' ? Number(expr.value) : 0;
}
