import { isFieldName, isMeshName, MEASUREMENTS } from '../protocol/index.ts';
import type { Series } from './query.ts';

/** A device with history that no gateway wrote. */
export interface ImportedDevice {
  device: string;
  /** The time of its newest point, or the start of that hour once only rollups are left. */
  importedUntilMs: number;
  /** The last value of each numeric metric. */
  values: Record<string, number>;
}

/** Devices are queried in groups of this size, to keep the URL short. */
const DEVICES_PER_QUERY = 50;

/**
 * Finds imported devices by querying the store, since alerts and live state never see them. `query` runs InfluxQL with times in
 * epoch ms. Devices that `isWanted` rejects cost only an index lookup.
 */
export async function importedDevices(
  query: (statement: string) => Promise<Series[]>,
  site: string,
  isWanted: (device: string) => boolean,
): Promise<ImportedDevice[]> {
  const [raw, hourly] = [`"${MEASUREMENTS.reading}"`, `"1h"."${MEASUREMENTS.reading}"`];
  // Without a time condition, InfluxDB 3 lists only the devices of the last day.
  const [tags] = await query(`SHOW TAG VALUES FROM ${raw} WITH KEY = "device" WHERE "site" = '${site}' AND time > 0`);
  const names = (tags?.values ?? [])
    .map(([, name]) => String(name))
    .filter((name) => isMeshName(name) && isWanted(name));
  const found = new Map<string, ImportedDevice>();
  for (let at = 0; at < names.length; at += DEVICES_PER_QUERY) {
    const devices = names.slice(at, at + DEVICES_PER_QUERY).map((name) => `"device" = '${name}'`);
    const where = `WHERE "site" = '${site}' AND (${devices.join(' OR ')}) GROUP BY "device"`;
    for (const source of [hourly, raw]) {
      const [fields, column] = source === raw ? ['*', /^last_(.+)$/] : ['/_last$/', /^last_(.+)_last$/];
      // Ignore errors from the hourly rollups, whose retention policy does not exist while rollups are off.
      const read = (statement: string) => (source === raw ? query(statement) : query(statement).catch(() => []));
      for (const { tags, values } of await read(
        `SELECT ${fields} FROM ${source} ${where} ORDER BY time DESC LIMIT 1`,
      )) {
        const device = String(tags?.['device']);
        if (names.includes(device, at))
          found.set(device, { device, values: {}, ...found.get(device), importedUntilMs: Number(values[0]?.[0]) });
      }
      for (const { tags, columns, values } of await read(`SELECT last(${fields}) FROM ${source} ${where}`)) {
        const device = String(tags?.['device']);
        const entry = found.get(device);
        for (const [index, value] of (values[0] ?? []).entries()) {
          const name = column.exec(columns[index] ?? '')?.[1] ?? '';
          // A device with a time quality (`tq`) is not imported, because gateways write that field with each reading.
          if (name === 'tq' && value !== null) found.delete(device);
          if (entry !== undefined && isFieldName(name) && typeof value === 'number') entry.values[name] = value;
        }
      }
    }
  }
  return [...found.values()];
}
