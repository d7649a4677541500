import { z } from 'zod';
import { basicAuthHeader } from '../identity/index.ts';
import type { Clock } from '../time/index.ts';
import { storeGroupSchema } from './placement.ts';

/** One store that a gateway writes to and reads from. */
export const storeTargetSchema = z.strictObject({
  /**
   * `embedded`: the store that comes with Lattice. `influx`: an InfluxDB 1.x, or a later one by the API of 1.x. `victoriametrics`, and
   * `line-protocol` for whatever else takes InfluxDB's lines by POST /write: these are written to and not asked.
   */
  driver: z.enum(['embedded', 'influx', 'victoriametrics', 'line-protocol']).default('embedded'),
  /** May have a path, for a store behind a proxy or in a cluster: http://vminsert:8480/insert/0/influx */
  url: z.url({ protocol: /^https?$/ }),
  /** Embedded stores that share the data; `url` is one of them. */
  group: storeGroupSchema.optional(),
  database: z.string().min(1).default('lattice'),
  username: z.string().optional(),
  password: z.string().optional(),
  /** In place of a password, for InfluxDB 3 and other engines. For InfluxDB 2, `influx v1 auth create` makes a name and a password. */
  token: z.string().optional(),
  /** From the start of a request to the end of its answer. */
  timeoutMs: z.int().min(1).default(10_000),
});
export type StoreConfig = z.output<typeof storeTargetSchema>;

export interface StoreDeps {
  clock: Clock;
}

/** The header by which a request shows who asks; none when nothing is configured. */
export function authorizationOf({
  username,
  password,
  token,
}: Pick<StoreConfig, 'username' | 'password' | 'token'>): Record<string, string> {
  if (token !== undefined) return { authorization: `Token ${token}` };
  return username === undefined ? {} : { authorization: basicAuthHeader(username, password ?? '') };
}
