import { codeOf } from '../../core/base/errors/index.ts';
import {
  createReader,
  type EngineReader,
  hasPolicies,
  MetricsQlReader,
  type ReadScan,
  type Series,
} from '../../core/clients/store-client/index.ts';
import { influxQlSource, metricsQlSource, type Source } from '../../core/history/index.ts';
import { storedName, unicodeForms } from '../../core/protocol/index.ts';
import type { SiteView } from './site-view.ts';

const QUERY_TIMEOUT_MS = 120_000;

type StoreAccess = Pick<SiteView, 'site' | 'store' | 'clock'>;

/** The caller closes the readers. */
export function openSource({ site, store, clock }: StoreAccess): {
  source: Source;
  query: (statement: string) => Promise<Series[]>;
  readers: ReturnType<typeof createReader>[];
} {
  const urls = new Set([store.url, ...(store.group?.members ?? []).map(({ url }) => url)]);
  const timeoutMs = Math.max(store.timeoutMs, QUERY_TIMEOUT_MS);
  const readers = [...urls].map((url) => createReader({ ...store, url, timeoutMs }, { clock }));
  let current = 0;
  // If a store is unreachable, try the next member of its replication group. Any member can serve the whole query.
  const ask = async <T>(read: (reader?: EngineReader) => T, attempts = readers.length): Promise<Awaited<T>> => {
    try {
      return await read(readers[current]);
    } catch (error) {
      if (attempts <= 1 || codeOf(error) !== 'STORE_UNREACHABLE') throw error;
      current = (current + 1) % readers.length;
      return ask(read, attempts - 1);
    }
  };
  const query = async (text: string) => (await ask((reader) => reader?.query?.(text))) ?? [];
  const scan: ReadScan = (request) => ask((reader) => reader?.scan?.(request));
  const [first] = readers;
  const source =
    first instanceof MetricsQlReader
      ? metricsQlSource(first, site)
      : influxQlSource(query, site, hasPolicies(store), scan);
  return { source, query, readers };
}

/** Throws the store's error. */
export async function isStoredNumber(access: StoreAccess, device: string, metric: string): Promise<boolean> {
  return (await fieldsOf(access, device)).get(metric) === true;
}

/**
 * Converts a metric name that a user entered to the Unicode normalization form used in the device's `live` metrics or stored history. If
 * the store's query fails, only `live` is searched.
 */
export async function storedMetric(
  access: StoreAccess,
  device: string,
  typed: string,
  live: object = {},
): Promise<string> {
  if (Object.hasOwn(live, typed) || unicodeForms(typed).length === 1) return typed;
  const fields = await fieldsOf(access, device).catch(() => new Map<string, boolean>());
  return storedName(typed, [...Object.keys(live), ...fields.keys()]);
}

export const storedDevices = (access: StoreAccess): Promise<string[]> =>
  withSource(access, (source) => source.devices());

/** Each stored field of a device, and whether it is numeric. */
export const fieldsOf = (access: StoreAccess, device: string) => withSource(access, (source) => source.fields(device));

async function withSource<T>(access: StoreAccess, read: (source: Source) => Promise<T>): Promise<T> {
  const { source, readers } = openSource(access);
  try {
    return await read(source);
  } finally {
    for (const reader of readers) reader.close();
  }
}
