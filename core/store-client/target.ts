import { z } from 'zod';
import { basicAuthHeader } from '../auth/index.ts';
import type { Clock } from '../time/index.ts';
import { DRIVERS, outputOf } from './descriptors.ts';
import { storeGroupSchema } from './placement.ts';

export const storeTargetSchema = z
  .strictObject({
    driver: z
      .enum(DRIVERS)
      .default('embedded')
      .describe('Store type. `influx` is InfluxDB 1, 2 or 3; `line-protocol` is write-only.'),
    url: z.url({ protocol: /^https?$/ }).describe('Base URL of the store; may include a path.'),
    queryUrl: z
      .url({ protocol: /^https?$/ })
      .optional()
      .describe("Base URL for queries, such as a VictoriaMetrics cluster's vmselect. Default: `url`."),
    group: storeGroupSchema.optional().describe('Cluster of embedded stores that `url` belongs to.'),
    database: z.string().min(1).default('lattice').describe('Database name.'),
    bucket: z
      .string()
      .min(1)
      .optional()
      .describe('InfluxDB 2 bucket or InfluxDB 3 database. Selects the v2 write API and replaces `database`.'),
    org: z.string().min(1).optional().describe('InfluxDB 2 organization of `bucket`, by name or ID.'),
    username: z.string().optional().describe('Username for HTTP basic authentication.'),
    password: z.string().optional().describe('Password; for InfluxDB 2, from `influx v1 auth create`.'),
    token: z.string().optional().describe('API token instead of a password, as for InfluxDB 2 and 3.'),
    metricsUrls: z
      .array(z.url({ protocol: /^https?$/ }))
      .optional()
      .describe('More VictoriaMetrics `/metrics` URLs to watch for restarts and limits: each vmstorage and vminsert.'),
    timeoutMs: z.int().min(1).default(10_000).describe('Timeout of a request, including its response.'),
  })
  .refine(({ driver, bucket }) => bucket === undefined || outputOf({ driver }).withBucket !== undefined, {
    path: ['bucket'],
    message: 'needs `driver: influx`',
  })
  .refine(({ org, bucket }) => org === undefined || bucket !== undefined, { path: ['org'], message: 'needs `bucket`' });
export type StoreConfig = z.output<typeof storeTargetSchema>;

export interface StoreDeps {
  clock: Clock;
}

export function authorizationOf({
  username,
  password,
  token,
}: Pick<StoreConfig, 'username' | 'password' | 'token'>): Record<string, string> {
  if (token !== undefined) return { authorization: `Token ${token}` };
  return username === undefined ? {} : { authorization: basicAuthHeader(username, password ?? '') };
}

/** A URL that is safe to show: no credentials, and no trailing slash. */
export function withoutLogin(url: string): string {
  return Object.assign(new URL(url), { username: '', password: '' }).href.replace(/\/+$/, '');
}
