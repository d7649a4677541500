import type { MetricsQlReader } from '../store-client/index.ts';
import { type FieldRow, PAGE_VALUES, READING, type Scan, type Source } from './source.ts';

const WINDOW_MS = { min: 1_000, first: 3_600_000, max: 7 * 86_400_000 };
const PREFIX = `${READING}_`;

/** Reads VictoriaMetrics, which has no LIMIT, in time windows that adapt to the rate of readings. */
export function metricsQlSource(reader: MetricsQlReader, site: string): Source {
  const seriesOf = ({ device, fields }: Scan) => ({ measurement: READING, tags: { site, device }, fields });
  const firstMs = (scan: Scan) => reader.edgeMs('first', seriesOf(scan), scan.fromMs, scan.toMs - 1);
  return {
    hasRollups: false,
    firstMs,
    lastPositiveMs: (scan) => reader.edgeMs('last', seriesOf(scan), scan.fromMs, scan.toMs - 1),
    devices: () => reader.labelValues('device', READING, { site }),
    async fields(device) {
      const names = await reader.labelValues('__name__', READING, { site, device });
      return new Map(names.map((name) => [name.slice(PREFIX.length), true]));
    },
    async *rows(scan) {
      let windowMs = WINDOW_MS.first;
      for (let fromMs = await firstMs(scan); fromMs !== undefined && fromMs < scan.toMs; ) {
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
