import { minus, type Span } from '../../core/base/time/index.ts';
import {
  addRun,
  type Buckets,
  inStoredOrder,
  isSameSummary,
  type Measurement,
  type Rollup,
  rolledUpMetrics,
  runsIn,
} from '../engine/index.ts';

/** The parts of a span in which the rollups match the readings. Calls `yieldTurn` between series. */
export async function compareRollups(
  source: Measurement,
  { measurement: rollup, bucketMs }: Pick<Rollup, 'measurement' | 'bucketMs'>,
  span: Span,
  yieldTurn: () => Promise<void>,
): Promise<Span[]> {
  const floats = [...source.fields.values()].filter(({ type }) => type === 'float');
  const raw = floats.map(({ name, id }) => ({ name, places: [id] }));
  const rolledUp = rolledUpMetrics(rollup).filter(({ name }) => source.fields.get(name)?.type === 'float');
  const wrong = new Set<number>();
  for (const key of new Set(
    [source, rollup].flatMap((each) => inStoredOrder(each.series())).map((series) => series.key),
  )) {
    const [expected, found]: [Buckets, Buckets] = [new Map(), new Map()];
    for (const run of runsOf(source, key, span)) addRun(expected, run, raw, bucketMs);
    for (const run of runsOf(rollup, key, span)) addRun(found, run, rolledUp, bucketMs);
    for (const startMs of new Set([...expected.keys(), ...found.keys()])) {
      const [metrics = new Map(), others] = [expected.get(startMs), found.get(startMs)];
      const isSame =
        metrics.size === others?.size && [...metrics].every(([name, one]) => isSameSummary(one, others.get(name)));
      if (!isSame) wrong.add(startMs);
    }
    await yieldTurn();
  }
  const spans = [...wrong].map((startMs): Span => [startMs, startMs + bucketMs]);
  return minus([span], spans);
}

function runsOf(measurement: Measurement, key: string, span: Span): ReturnType<typeof runsIn> {
  const series = measurement.find(key);
  return series === undefined ? [] : runsIn(measurement, series, span);
}
