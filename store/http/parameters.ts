import type { IncomingHttpHeaders } from 'node:http';
import type { FastifyRequest } from 'fastify';

export const FORM_TYPE = 'application/x-www-form-urlencoded';

/**
 * Removes every Content-Type except a form's. Fastify rejects an empty or malformed one with 415, and InfluxData's Go clients
 * send an empty one.
 */
export function normalizeContentType(headers: IncomingHttpHeaders): void {
  if (headers['content-type']?.toLowerCase().startsWith(FORM_TYPE)) headers['content-type'] = FORM_TYPE;
  else delete headers['content-type'];
}

/** Merges query string and form parameters; the form wins. */
export function parametersOf(request: FastifyRequest, form?: Buffer): URLSearchParams {
  const mark = request.url.indexOf('?');
  const parameters = new URLSearchParams(mark < 0 ? '' : request.url.slice(mark + 1));
  if (form === undefined) return parameters;
  for (const [name, value] of new URLSearchParams(form.toString('utf8'))) parameters.set(name, value);
  return parameters;
}

const UNITS_NS: Readonly<Record<string, bigint>> = {
  n: 1n,
  ns: 1n,
  u: 1_000n,
  us: 1_000n,
  µ: 1_000n,
  ms: 1_000_000n,
  s: 1_000_000_000n,
  m: 60_000_000_000n,
  h: 3_600_000_000_000n,
};

/** Nanoseconds per `precision` or `epoch` unit; undefined for an unknown unit. */
export function unitNs(name: string): bigint | undefined {
  return Object.hasOwn(UNITS_NS, name) ? UNITS_NS[name] : undefined;
}
