import { ROLLUP_PARTS, type RollupPart, rollupField } from '../../core/protocol/index.ts';
import { minus, type Span } from '../../core/time/index.ts';
import { eraStartNs, type Field, type Measurement, type Rollup, type Series } from '../engine/index.ts';
import { type VectorCall, VectorFold } from '../influxql/vector/index.ts';

const NS_PER_MS = 1_000_000n;
/** A sum depends on the order in which it was added up: by so much of its greatest part, times the square of their number, at most. */
const ROUNDING = 1e-15;
const EXACT: readonly RollupPart[] = ROLLUP_PARTS.filter((part) => part !== 'sum');

/** What the points of one series come to in a bucket: for each metric its five parts. */
type Bucket = (number | undefined)[];

/** The buckets of a span whose rollups are what the readings come to, series by series. `giveWay` is called between two. */
export async function compareRollups(
  source: Measurement,
  { measurement: rollup, bucketMs }: Pick<Rollup, 'measurement' | 'bucketMs'>,
  span: Span,
  giveWay: () => Promise<void>,
): Promise<Span[]> {
  const metrics = [...source.fields.values()].filter(({ type }) => type === 'float');
  const keys = new Set([...source.series(), ...rollup.series()].map(({ key }) => key));
  const wrong = new Set<number>();
  for (const key of keys) {
    const expected = expectedOf(source, source.find(key), metrics, bucketMs, span);
    const found = foundIn(rollup, rollup.find(key), metrics, bucketMs, span);
    for (const bucket of new Set([...expected.keys(), ...found.keys()])) {
      if (!isSame(expected.get(bucket), found.get(bucket), metrics.length)) wrong.add(Math.floor(bucket));
    }
    await giveWay();
  }
  const spans = [...wrong].map((bucket): Span => [bucket * bucketMs, (bucket + 1) * bucketMs]);
  return minus([span], spans);
}

const rangeOf = ([fromMs, toMs]: Span) => ({
  fromNs: BigInt(fromMs) * NS_PER_MS,
  toNs: BigInt(toMs) * NS_PER_MS - 1n,
  descending: false,
});

function expectedOf(
  source: Measurement,
  series: Series | undefined,
  metrics: readonly Field[],
  bucketMs: number,
  span: Span,
): Map<number, Bucket> {
  const buckets = new Map<number, Bucket>();
  if (series === undefined) return buckets;
  const calls = metrics.flatMap((field) => ROLLUP_PARTS.map((part): VectorCall => ({ name: part, field, size: 0 })));
  const fold = new VectorFold(calls, { lengthNs: BigInt(bucketMs) * NS_PER_MS, offsetNs: 0n });
  for (const points of source.runs(series, rangeOf(span))) fold.add(points);
  for (const call of calls.keys()) {
    for (const { window, value } of fold.results(call)) {
      const bucket = buckets.get(window) ?? [];
      buckets.set(window, bucket);
      bucket[call] = value as number;
    }
  }
  return buckets;
}

function foundIn(
  rollup: Measurement,
  series: Series | undefined,
  metrics: readonly Field[],
  bucketMs: number,
  span: Span,
): Map<number, Bucket> {
  const buckets = new Map<number, Bucket>();
  if (series === undefined) return buckets;
  const fields = metrics.flatMap(({ name }) => ROLLUP_PARTS.map((part) => rollup.fields.get(rollupField(name, part))));
  for (const points of rollup.runs(series, rangeOf(span))) {
    const columns = fields.map((field) => field && points.column(field.id)?.values);
    const startMs = Number(eraStartNs(points.era) / NS_PER_MS);
    for (let at = points.from; at < points.to; at++) {
      const bucket = columns.map((values) =>
        values === undefined || Number.isNaN(values[at]) ? undefined : values[at],
      );
      // One that does not stand at the start of a bucket has no whole number, and is found to be wrong.
      buckets.set((startMs + (points.timesNs[at] as number) / Number(NS_PER_MS)) / bucketMs, bucket);
    }
  }
  return buckets;
}

/** The least and the greatest value say how exact a sum can be. */
function isSame(expected: Bucket = [], found: Bucket = [], metrics: number): boolean {
  for (let at = 0; at < metrics * ROLLUP_PARTS.length; at += ROLLUP_PARTS.length) {
    const of = (bucket: Bucket, part: RollupPart): number | undefined => bucket[at + ROLLUP_PARTS.indexOf(part)];
    for (const part of EXACT) if (of(expected, part) !== of(found, part)) return false;
    const count = of(expected, 'count') ?? 0;
    const greatest = Math.max(Math.abs(of(expected, 'min') ?? 0), Math.abs(of(expected, 'max') ?? 0));
    const difference = Math.abs((of(expected, 'sum') ?? 0) - (of(found, 'sum') ?? 0));
    if (!(difference <= ROUNDING * count * count * greatest)) return false;
  }
  return true;
}
