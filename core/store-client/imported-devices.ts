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

type Query = (statement: string) => Promise<Series[]>;

/** Devices are queried in groups of this size, to keep the URL short. */
const DEVICES_PER_QUERY = 50;
const SAMPLE_SIZE = 20;
const [RAW, HOURLY] = [`"${MEASUREMENTS.reading}"`, `"1h"."${MEASUREMENTS.reading}"`];

/**
 * Finds imported devices by querying the store, since alerts and live state never see them. `query` runs InfluxQL with times in
 * epoch ms. Devices that `isWanted` rejects cost only an index lookup.
 */
export async function importedDevices(
  query: Query,
  site: string,
  isWanted: (device: string) => boolean,
): Promise<ImportedDevice[]> {
  // Without a time condition, InfluxDB 3 lists only the devices of the last day.
  const [tags] = await query(`SHOW TAG VALUES FROM ${RAW} WITH KEY = "device" WHERE "site" = '${site}' AND time > 0`);
  const wanted = (tags?.values ?? [])
    .map(([, name]) => String(name))
    .filter((name) => isMeshName(name) && isWanted(name));
  const names = await withoutPassersBy(query, site, wanted);
  const found = new Map<string, ImportedDevice>();
  for (let at = 0; at < names.length; at += DEVICES_PER_QUERY) {
    const where = ofDevices(site, names.slice(at, at + DEVICES_PER_QUERY));
    for (const source of [HOURLY, RAW]) {
      const [fields, column] = source === RAW ? ['*', /^last_(.+)$/] : ['/_last$/', /^last_(.+)_last$/];
      // Ignore errors from the hourly rollups, whose retention policy does not exist while rollups are off.
      const read = (statement: string) => (source === RAW ? query(statement) : query(statement).catch(() => []));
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

function ofDevices(site: string, names: readonly string[]): string {
  return `WHERE "site" = '${site}' AND (${names.map((name) => `"device" = '${name}'`).join(' OR ')}) GROUP BY "device"`;
}

/**
 * Evicted passers-by are in the store but not in the registry, and too many to look up. So a large family of names, such as
 * `radio.TPMS.Ford.*`, is skipped if each of a sample was written by a gateway, or has only the rollups of a brief visit left.
 */
async function withoutPassersBy(query: Query, site: string, names: readonly string[]): Promise<string[]> {
  const families = Map.groupBy(names, (name) => name.slice(0, name.lastIndexOf('.') + 1));
  for (const [prefix, family] of families) {
    if (prefix === '' || family.length <= DEVICES_PER_QUERY) continue;
    const sample = family.filter((_, at) => at % Math.ceil(family.length / SAMPLE_SIZE) === 0);
    const select = async (fields: string, source: string): Promise<Map<unknown, number>> => {
      const all = await query(`SELECT ${fields} FROM ${source} ${ofDevices(site, sample)} LIMIT 3`).catch(() => []);
      return new Map(all.map(({ tags, values }) => [tags?.['device'], values.length]));
    };
    const [written, readings, hours] = [await select('"tq"', RAW), await select('*', RAW), await select('*', HOURLY)];
    if (sample.every((name) => written.has(name) || (!readings.has(name) && (hours.get(name) ?? 3) < 3)))
      families.delete(prefix);
  }
  return [...families.values()].flat();
}
