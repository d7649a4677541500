import { z } from 'zod';
import { basicAuthHeader } from '../../auth/index.ts';
import type { Clock } from '../../base/time/index.ts';
import { DRIVERS, type Driver, driverAt, outputOf } from './descriptors.ts';
import { storeGroupSchema } from './placement.ts';

export const storeTargetSchema = z
  .strictObject({
    driver: z
      .enum(DRIVERS)
      .default('embedded')
      .describe(
        'Store type. `influx` is InfluxDB 1, 2 or 3; `line-protocol` is write-only; `postgres` is for `copies`, and follows from its URL.',
      ),
    url: z.string().trim().describe('Base URL of the store; may include a path. For PostgreSQL, a `postgres://` URL.'),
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
    username: z.string().optional().describe('Username for HTTP basic authentication, or PostgreSQL role.'),
    password: z.string().optional().describe('Password; for InfluxDB 2, from `influx v1 auth create`.'),
    token: z.string().optional().describe('API token instead of a password, as for InfluxDB 2 and 3.'),
    metricsUrls: z
      .array(z.url({ protocol: /^https?$/ }))
      .optional()
      .describe('More VictoriaMetrics `/metrics` URLs to watch for restarts and limits: each vmstorage and vminsert.'),
    timeoutMs: z.int().min(1).default(10_000).describe('Timeout of a request, including its response.'),
  })
  .overwrite((target) =>
    outputOf(target).isEmbedded ? { ...target, driver: driverAt(target.url) ?? target.driver } : target,
  )
  .superRefine((target, context) => {
    const message = urlFault(target);
    if (message !== undefined) context.addIssue({ code: 'custom', path: ['url'], message });
  })
  .refine(({ driver, bucket }) => bucket === undefined || outputOf({ driver }).withBucket !== undefined, {
    path: ['bucket'],
    message: 'needs `driver: influx`',
  })
  .refine(({ org, bucket }) => org === undefined || bucket !== undefined, { path: ['org'], message: 'needs `bucket`' });
export type StoreConfig = z.output<typeof storeTargetSchema>;

export const mainStoreSchema = storeTargetSchema.superRefine((target, context) => {
  const message = outputOf(target).onlyCopy;
  if (message !== undefined) context.addIssue({ code: 'custom', path: ['driver'], message });
});

/** Never quotes the URL, which may contain a password. */
function urlFault({ driver, url }: { driver: Driver; url: string }): string | undefined {
  const own = outputOf({ driver }).url;
  if (own === undefined)
    return z.url({ protocol: /^https?$/ }).safeParse(url).error && 'Invalid URL: must be http or https';
  const parsed = own.scheme.test(url) ? own.parse(url) : `must start with ${driver}://`;
  return typeof parsed === 'string' ? parsed : undefined;
}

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

/** A URL that is safe to show: no credentials, no query (which may hold some), and no trailing slash. */
export function withoutLogin(url: string): string {
  return Object.assign(new URL(url), { username: '', password: '', search: '' }).href.replace(/\/+$/, '');
}
