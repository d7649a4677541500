import { z } from 'zod';
import { type StoreConfig, withoutLogin } from '../store-client/index.ts';

/** A site's store address. It has no credentials, because every reader can fetch it. */
export const storeEndpointSchema = z.object({
  url: z.string(),
  /** The database, or the bucket of InfluxDB 2 and 3. */
  db: z.string(),
  /** Absent for the embedded store, the only one that accepts the site's accounts. */
  driver: z.enum(['influx', 'victoriametrics', 'line-protocol']).optional(),
  /** Where queries go, if not to `url`. */
  queryUrl: z.string().optional(),
  /** Set for InfluxDB 2 and 3, which have no retention policies for rollups. */
  bucket: z.string().optional(),
  org: z.string().optional(),
});
export type StoreEndpoint = z.infer<typeof storeEndpointSchema>;

export function storeEndpointOf({ driver, url, queryUrl, database, bucket, org }: StoreConfig): StoreEndpoint {
  return {
    url: withoutLogin(url),
    db: bucket ?? database,
    ...(driver !== 'embedded' && { driver }),
    ...(queryUrl !== undefined && { queryUrl: withoutLogin(queryUrl) }),
    ...(bucket !== undefined && { bucket }),
    ...(org !== undefined && { org }),
  };
}

/** For messages, as in "VictoriaMetrics at http://host:8428". */
export function storeTitle({ driver, url }: Pick<StoreEndpoint, 'driver' | 'url'>): string {
  const names = { influx: 'InfluxDB', victoriametrics: 'VictoriaMetrics', 'line-protocol': 'the database' };
  return `${driver === undefined ? 'the embedded store' : names[driver]} at ${url}`;
}
