import type { Series } from '../../../core/clients/store-client/query.ts';
import { isFieldName, isMeshName, MEASUREMENTS, SIMULATED_BOOT } from '../../../core/protocol/index.ts';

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
/**
 * Thresholds for ignoring passers-by: radio devices that were in a receiver's range only briefly. The filter applies with more than `from`
 * unregistered devices, and treats a history of at most `hoursMax` hourly rollups as brief.
 */
const PASSERS_BY = { from: 100, hoursMax: 5 };
const [RAW, HOURLY] = [`"${MEASUREMENTS.reading}"`, `"1h"."${MEASUREMENTS.reading}"`];

/**
 * Finds imported devices by querying the store, since alerts and live state never see them. `query` runs InfluxQL with times in
 * epoch ms. Devices that `isWanted` rejects cost only an index lookup.
 */
export async function importedDevices(
  query: Query,
  site: string,
  isWanted: (device: string) => boolean,
  only?: readonly string[],
): Promise<ImportedDevice[]> {
  // Without a time condition, InfluxDB 3 lists only the devices of the last day.
  const list = `SHOW TAG VALUES FROM ${RAW} WITH KEY = "device" WHERE "site" = '${site}' AND time > 0`;
  const stored = only ?? ((await query(list))[0]?.values ?? []).map(([, name]) => String(name));
  const wanted = stored.filter((name) => isMeshName(name) && isWanted(name));
  const names = only ? wanted : await withoutPassersBy(query, site, wanted);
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
          if ((name === 'tq' && value !== null) || (name === 'boot' && value === SIMULATED_BOOT)) found.delete(device);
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
 * Filters out radio devices that were in range only briefly. Their data stays in the store after the device registry evicts them, so they
 * would look imported. A device is dropped if a gateway wrote its readings, or if only a few hourly rollups of it remain. There are too
 * many to look up by name, so each query covers all names with the same last character.
 */
async function withoutPassersBy(query: Query, site: string, names: string[]): Promise<string[]> {
  if (names.length <= PASSERS_BY.from) return names;
  const kept = new Set<string>();
  for (const [last, group] of Map.groupBy(names, (name) => name.at(-1))) {
    const where = `WHERE "site" = '${site}' AND "device" =~ /[${last}]$/ GROUP BY "device"`;
    const rows = async (fields: string, source: string, limit: number): Promise<Map<unknown, number>> => {
      const all = await query(`SELECT ${fields} FROM ${source} ${where} LIMIT ${limit}`);
      return new Map(all.map(({ tags, values }) => [tags?.['device'], values.length]));
    };
    const written = await rows('"tq"', RAW, 1);
    const rest = group.filter((name) => !written.has(name));
    if (rest.length === 0) continue;
    const hours = await rows('/_last$/', HOURLY, PASSERS_BY.hoursMax + 1).catch(() => undefined);
    const isBrief = (name: string): boolean => (hours?.get(name) ?? Number.POSITIVE_INFINITY) <= PASSERS_BY.hoursMax;
    const readings = rest.some(isBrief) ? await rows('*', RAW, 1) : undefined;
    for (const name of rest) if (!isBrief(name) || readings?.has(name)) kept.add(name);
  }
  return names.filter((name) => kept.has(name));
}
