import { DAY_MS } from '../base/time/units.ts';
import type { MetricsQlReader } from '../clients/store-client/index.ts';
import { type FieldRow, PAGE_VALUES, READING, type Scan, type SurveySource } from './source.ts';

const WINDOW_MS = { min: 1_000, first: 3_600_000, max: 7 * DAY_MS };
const PREFIX = `${READING}_`;

/** Reads VictoriaMetrics, which has no LIMIT, in time windows that adapt to the rate of readings. */
export function metricsQlSource(reader: MetricsQlReader, site: string): SurveySource {
  const seriesOf = ({ device, fields }: Scan) => ({ measurement: READING, tags: { site, device }, fields });
  const firstMs = (scan: Scan) => reader.edgeMs('first', seriesOf(scan), scan.fromMs, scan.toMs - 1);
  const lastMs = (scan: Scan) => reader.edgeMs('last', seriesOf(scan), scan.fromMs, scan.toMs - 1);
  const fieldsOf = async (tags: Record<string, string>): Promise<string[]> =>
    (await reader.labelValues('__name__', READING, tags)).map((name) => name.slice(PREFIX.length));
  return {
    hasRollups: false,
    firstMs,
    lastPositiveMs: lastMs,
    devices: () => reader.labelValues('device', READING, { site }),
    fields: async (device) => new Map((await fieldsOf({ site, device })).map((name) => [name, true])),
    fieldNames: () => fieldsOf({ site }),
    devicesWith: async (field) => (await reader.series(PREFIX + field, { site })).flatMap(({ device }) => device ?? []),
    async *days(scan) {
      const [fromMs, toMs] = [await firstMs(scan), await lastMs(scan)];
      if (fromMs === undefined || toMs === undefined) return;
      const range = { measurement: READING, site, device: scan.device, metric: scan.fields[0] ?? '', fromMs, toMs };
      const days = await reader.buckets(range, DAY_MS);
      yield days.map(({ startMs, min, max, mean, count, last }) => [startMs, min, max, mean * count, count, last]);
    },
    async *rows(scan) {
      let windowMs = WINDOW_MS.first;
      for (let fromMs = await firstMs(scan); fromMs !== undefined && fromMs < scan.toMs;) {
        const [startMs, toMs] = [fromMs, Math.min(scan.toMs, fromMs + windowMs)];
        const samples = await reader.samples(seriesOf(scan), fromMs, toMs);
        // VictoriaMetrics keeps a reading twice if a gateway repeated the write.
        const distinct = new Map(samples.map((each) => [`${each.timeMs} ${each.value} ${each.field}`, each]));
        const rows = [...distinct.values()]
          .filter(({ timeMs }) => timeMs >= startMs && timeMs < toMs)
          .map(
            ({ timeMs, field, value }): FieldRow => [
              timeMs,
              ...scan.fields.map((one) => (one === field ? value : null)),
            ],
          );
        yield rows.sort((one, other) => one[0] - other[0]);
        windowMs = Math.ceil(windowMs * Math.min(2, PAGE_VALUES / rows.length));
        windowMs = Math.max(WINDOW_MS.min, Math.min(WINDOW_MS.max, windowMs));
        fromMs = rows.length > 0 ? toMs : await firstMs({ ...scan, fromMs: toMs });
      }
    },
  };
}
