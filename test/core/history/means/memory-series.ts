import { bucketStart } from '../../../../core/base/time/index.ts';
import type { EngineReader } from '../../../../core/clients/store-client/index.ts';
import type { FieldRow, Scan, Source } from '../../../../core/history/source.ts';
import { ROLLUP_BUCKET_MS } from '../../../../core/protocol/index.ts';

export type Reading = [timeMs: number, value: number];
type Row = [timeMs: number, min: number, max: number, sum: number, count: number, last: number];

export interface Storage {
  /** Raw readings before `rawFromMs` have expired, as have minute rollups before `minutesFromMs`. */
  rawFromMs?: number;
  minutesFromMs?: number;
  pageRows?: number;
}

function grouped(rows: Row[], stepMs: number): Row[] {
  return [...Map.groupBy(rows, ([timeMs]) => bucketStart(timeMs, stepMs))].map(([startMs, group]) =>
    group.reduce(
      (a, b) => [startMs, Math.min(a[1], b[1]), Math.max(a[2], b[2]), a[3] + b[3], a[4] + b[4], b[5]],
      [startMs, Infinity, -Infinity, 0, 0, 0],
    ),
  );
}

function countBefore(rows: Row[], timeMs: number): number {
  let count = 0;
  for (let step = 2 ** 20; step >= 1; step /= 2) if ((rows[count + step - 1]?.[0] ?? timeMs) < timeMs) count += step;
  return count;
}

/** One metric and its rollups, as an export and a chart read them. */
export function memorySeries(
  readings: Reading[],
  { rawFromMs = 0, minutesFromMs = 0, pageRows = 1_000 }: Storage = {},
): Source & Pick<EngineReader, 'buckets'> {
  const all = readings.map(([timeMs, value]): Row => [timeMs, value, value, value, 1, value]);
  const tiers = {
    raw: all.filter(([timeMs]) => timeMs >= rawFromMs),
    '1m': grouped(all, ROLLUP_BUCKET_MS['1m']).filter(([timeMs]) => timeMs >= minutesFromMs),
    '1h': grouped(all, ROLLUP_BUCKET_MS['1h']),
  };
  const select = ({ fromMs, toMs, level }: Omit<Scan, 'device' | 'fields'>): Row[] => {
    const rows = tiers[level ?? 'raw'];
    return rows.slice(countBefore(rows, fromMs), countBefore(rows, toMs));
  };
  async function* paged(rows: Row[]): AsyncGenerator<FieldRow[]> {
    for (let at = 0; at < rows.length; at += pageRows) yield rows.slice(at, at + pageRows);
  }
  return {
    hasRollups: true,
    devices: async () => ['room'],
    fields: async () => new Map([['power', true]]),
    firstMs: async (scan) => select(scan)[0]?.[0],
    lastPositiveMs: async (scan) => select(scan).findLast((row) => row[2] > 0)?.[0],
    rows: (scan) => paged(select(scan)),
    steps: (scan, stepMs) => paged(grouped(select(scan), stepMs)),
    buckets: async ({ fromMs, toMs }, bucketMs, level) =>
      grouped(select({ fromMs, toMs: toMs + 1, level }), bucketMs).map(([startMs, min, max, sum, count, last]) => {
        return { startMs, min, max, mean: sum / count, count, last, ...(level && { level }) };
      }),
  };
}

/** A reading every `everyMs`, for `forMs`. */
export function steady(fromMs: number, forMs: number, everyMs: number, value: number): Reading[] {
  return Array.from({ length: Math.ceil(forMs / everyMs) }, (_, at) => [fromMs + at * everyMs, value]);
}

/** 10 for a day, reported every five minutes, but 298 for five minutes at noon, reported every second. Its mean is 11. */
export function dayWithBurst(startMs: number): Reading[] {
  const [halfMs, burstMs] = [43_200_000, 300_000];
  return [
    ...steady(startMs, halfMs, burstMs, 10),
    ...steady(startMs + halfMs, burstMs, 1_000, 298),
    ...steady(startMs + halfMs + burstMs, halfMs - burstMs, burstMs, 10),
  ];
}
