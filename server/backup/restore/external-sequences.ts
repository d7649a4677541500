import { DAY_MS, systemClock } from '../../../core/base/time/index.ts';
import {
  createReader,
  type EngineReader,
  MetricsQlReader,
  quoteLiteral,
  type StoreConfig,
} from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { type Restored, UNKNOWN_BOOT } from '../../../gateway/pipeline/accounting/index.ts';

/** Only a device's newest rows are read, so that the cost does not grow with its history. */
export const ROWS_MAX = 10_000;

export type Range = [boot: string, from: number, to: number, atMs?: number];
export interface Sequences {
  device: string;
  /** Newest first. */
  readings: Range[];
  gaps: Range[];
  hasDeletions?: boolean;
  timing?: Restored;
}

/** Rejects with the store's errors, and with QUERY_UNSUPPORTED if it is write-only. */
export async function* externalSequences(store: StoreConfig, site: string): AsyncGenerator<Sequences> {
  const reader = createReader(store, { clock: systemClock });
  try {
    yield* reader instanceof MetricsQlReader ? fromVictoria(reader, site) : fromInflux(reader, site);
  } finally {
    reader.close();
  }
}

async function* fromInflux(reader: EngineReader, site: string): AsyncGenerator<Sequences> {
  const rows = async (statement: string) => (await reader.query?.(statement))?.[0]?.values ?? [];
  // Without a time condition, InfluxDB 3 lists only the last day's values.
  const where = `WHERE time > 0 AND "site" = ${quoteLiteral(site)}`;
  const devicesIn = async (from: string) =>
    (await rows(`SHOW TAG VALUES FROM "${from}" WITH KEY = "device" ${where}`)).map(([, name]) => String(name));
  const edited = await devicesIn(MEASUREMENTS.deletion);
  for (const device of await devicesIn(MEASUREMENTS.reading)) {
    const newest = `${where} AND "device" = ${quoteLiteral(device)} ORDER BY time DESC LIMIT ${ROWS_MAX}`;
    const ranges = async (fields: string, measurement: string) =>
      (await rows(`SELECT "boot", ${fields} FROM "${measurement}" ${newest}`)).flatMap(
        ([atMs, boot, from, to = from]): Range[] =>
          boot ? [[String(boot), Number(from), Number(to), Number(atMs)]] : [],
      );
    const gaps = await ranges('"fromSeq", "toSeq"', MEASUREMENTS.gap);
    const readings = await ranges('"seq"', MEASUREMENTS.reading);
    yield { device, readings, gaps, hasDeletions: edited.includes(device), timing: { newestMs: readings[0]?.[3] } };
  }
}

/**
 * VictoriaMetrics does not store `boot`, which is text. So, going back in time, readings count as the latest boot's for as long as their
 * sequence numbers descend.
 */
async function* fromVictoria(reader: MetricsQlReader, site: string): AsyncGenerator<Sequences> {
  for (const device of await reader.labelValues('device', MEASUREMENTS.reading, { site })) {
    const series = { measurement: MEASUREMENTS.reading, tags: { site, device }, fields: ['seq'] };
    const newestMs = await reader.edgeMs('last', series, 0, Number.POSITIVE_INFINITY);
    if (newestMs === undefined) continue;
    const all = (await reader.samples(series, newestMs - DAY_MS, newestMs)).sort((a, b) => b.timeMs - a.timeMs);
    const first = all.findIndex(({ value }, at) => (all[at + 1]?.value ?? Number.POSITIVE_INFINITY) > Number(value));
    const rows = all.slice(0, Math.min(first + 1, ROWS_MAX));
    const gap = { ...series, measurement: MEASUREMENTS.gap, fields: ['fromSeq', 'toSeq'] };
    const ends = await reader.samples(gap, rows.at(-1)?.timeMs ?? newestMs, Math.max(newestMs, systemClock.wallMs()));
    const rangeOf = (samples: typeof all): Range => {
      const numbers = samples.map(({ value }) => Number(value));
      return [UNKNOWN_BOOT, Math.min(...numbers), Math.max(...numbers)];
    };
    const gaps = [...Map.groupBy(ends, ({ timeMs }) => timeMs).values()].map(rangeOf);
    const steps = rows.slice(1).map(({ timeMs, value }, at) => {
      return (rows[at]!.timeMs - timeMs) / (Number(rows[at]!.value) - Number(value) || 1);
    });
    const stepMs = steps.sort((a, b) => a - b)[(steps.length - 1) >> 1] || 0;
    yield { device, readings: rows.map((row) => rangeOf([row])), gaps, timing: { newestMs, stepMs } };
  }
}
