import {
  type Bucket,
  type EngineReader,
  type MetricRange,
  quoteIdentifier,
  quoteLiteral,
} from '../../../core/clients/store-client/index.ts';

export type Extremes = Map<string, Pick<Bucket, 'startMs' | 'mean' | 'min' | 'max'>[]>;

/** The buckets of one metric's raw readings, by device. One query, except on a store without InfluxQL. */
export async function readExtremes(
  reader: EngineReader,
  range: Omit<MetricRange, 'device'>,
  devices: readonly string[],
  bucketMs: number,
): Promise<Extremes> {
  const found: Extremes = new Map();
  if (reader.query === undefined) {
    for (const device of devices) found.set(device, await reader.buckets({ ...range, device }, bucketMs));
    return found;
  }
  const parts = ['mean', 'min', 'max'].map((part) => `${part}(${quoteIdentifier(range.metric)})`);
  const series = await reader.query(
    `SELECT ${parts.join(', ')} FROM ${quoteIdentifier(range.measurement)} WHERE "site" = ${quoteLiteral(range.site)} ` +
      `AND (${devices.map((device) => `"device" = ${quoteLiteral(device)}`).join(' OR ')}) ` +
      `AND time >= ${range.fromMs}ms AND time <= ${range.toMs}ms GROUP BY time(${bucketMs}ms), "device" fill(none)`,
  );
  for (const { tags, values } of series) {
    const rows = values.filter((row): row is number[] => row.every((cell) => typeof cell === 'number'));
    const buckets = rows.map(([startMs = 0, mean = 0, min = 0, max = 0]) => ({ startMs, mean, min, max }));
    found.set(tags?.['device'] ?? '', buckets);
  }
  return found;
}
