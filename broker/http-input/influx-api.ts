import { parseBasicAuth } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';

/* The part of InfluxDB's HTTP API that its writers use. No response depends on stored data. */

export const INFLUX_HEADERS = { 'X-Influxdb-Version': '1.8.10' };

export interface InfluxRequest {
  route: string;
  token: string | undefined;
  /** Without the login. */
  query: string;
}

/** Undefined for other paths. The token alone identifies the device, so a username is ignored. */
export function parseInfluxRequest(target: string, authorization = ''): InfluxRequest | undefined {
  const [, route, search] = /^\/+(?:api\/v2\/)?(write|query|ping|health|ready)\/?(?:\?(.*))?$/.exec(target) ?? [];
  if (route === undefined) return undefined;
  const parameters = new URLSearchParams(search);
  const inHeader = /^(?:Token|Bearer) (?:[^:]*:)?(.*)$/i.exec(authorization)?.[1];
  // The query comes first, since rtl_433 sends `Token (null)` beside it.
  const token = parameters.get('p') || inHeader || parseBasicAuth(authorization)?.password;
  for (const key of ['u', 'p']) parameters.delete(key);
  return { route, token, query: parameters.toString() };
}

/** The body of the response to a health check, which needs no login; undefined for any other request. */
export function healthResponse({ route, query }: InfluxRequest): string | undefined {
  if (route === 'write' || route === 'query') return undefined;
  if (route === 'ping' && !query.includes('verbose=true')) return '';
  return JSON.stringify({
    status: route === 'ready' ? 'ready' : 'pass',
    version: INFLUX_HEADERS['X-Influxdb-Version'],
  });
}

/** Responds to the statements with which clients prepare to write. They change nothing, since any database name is accepted. */
export function queryResponse(form: string): string {
  const parameters = new URLSearchParams(form);
  const [, verb] =
    /^\s*(create(?=\s+database\s)|show(?=\s+databases))[^;]*;?$/i.exec(parameters.get('q')?.trim() ?? '') ?? [];
  if (verb === undefined) throw new LatticeError('TOPIC_FORBIDDEN', "A device's login can only write.");
  const series = [{ name: 'databases', columns: ['name'], values: [[parameters.get('db') || 'lattice']] }];
  return JSON.stringify({ results: [{ statement_id: 0, ...(/show/i.test(verb) && { series }) }] });
}
