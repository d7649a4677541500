import { z } from 'zod';
import type { Poller } from '../descriptor.ts';

const HEADERS_MAX = 16;

const schema = z.object({
  /** May have `user:password@`, for basic authentication. */
  url: z
    .string()
    .max(2_048)
    .refine((url) => /^https?:\/\//i.test(url) && URL.canParse(url), 'The URL must be like http://HOST/PATH'),
  headers: z
    .array(z.string().regex(/^[\w!#$%&'*+.^`|~-]+:[ -~]{1,4096}$/, "A header must be like 'NAME: VALUE', in ASCII"))
    .max(HEADERS_MAX, `At most ${HEADERS_MAX} headers can be set`)
    .default([]),
});
export type HttpSettings = z.output<typeof schema>;

export const http: Poller<HttpSettings> = {
  schema,
  // Small devices serve one request at a time, whatever its path.
  endpointOf: ({ url }) => ({ key: new URL(url).origin, isLocal: false }),
  sourceOf({ url }) {
    const { origin, pathname, search } = new URL(url);
    // Services put keys in the query, and some in the path.
    return origin + pathname.replace(/[\w%-]{20,}/g, '…') + (search && '?…');
  },
  pointsOf: () => [],
  open: async (clock, timeZone) => (await import('./client.ts')).httpConnection(clock, timeZone),
};
