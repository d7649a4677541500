import { z } from 'zod';
import { DRIVERS, outputOf, type StoreConfig, withoutLogin } from '../../clients/store-client/index.ts';

/** A site's store address. It has no credentials, because every reader can fetch it. */
export const storeEndpointSchema = z.object({
  url: z.string(),
  /** The database, or the bucket of InfluxDB 2 and 3. */
  db: z.string(),
  /** Absent for the embedded store, the only one that accepts the site's accounts. */
  driver: z.enum(DRIVERS).optional(),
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
    ...(!outputOf({ driver }).isEmbedded && { driver }),
    ...(queryUrl !== undefined && { queryUrl: withoutLogin(queryUrl) }),
    ...(bucket !== undefined && { bucket }),
    ...(org !== undefined && { org }),
  };
}

/** For messages, as in "VictoriaMetrics at http://host:8428". */
export function storeTitle({ driver, url }: Pick<StoreEndpoint, 'driver' | 'url'>): string {
  return `${outputOf({ driver }).title} at ${url}`;
}
