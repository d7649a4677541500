import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { type Clock, VirtualClock } from '../../../core/base/time/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { createStore, storeTargetSchema, type TimeSeriesStore } from '../../../gateway/outputs/index.ts';

export interface Reply {
  status: number;
  headers?: Record<string, string>;
  body?: string | object;
}
export interface Received {
  url: URL;
  headers: IncomingHttpHeaders;
  lines: string[];
}
export type Engine = (request: Received) => Reply;

/** A driver connected to a mock on loopback. Both stop when the test ends. */
export async function storeOn(
  engine: Engine,
  { path = '', ...settings }: Record<string, string>,
  clock: Clock = new VirtualClock(),
): Promise<TimeSeriesStore> {
  const server = createServer(async (request, response) => {
    const lines = (await text(request)).split('\n').filter((line) => line !== '');
    const url = new URL(request.url ?? '', 'http://127.0.0.1');
    const { status, headers, body } = engine({ url, headers: request.headers, lines });
    response.writeHead(status, headers).end(typeof body === 'object' ? JSON.stringify(body) : body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
  const store = createStore(storeTargetSchema.parse({ url, ...settings }), { clock });
  onTestFinished(async () => {
    await store.close();
    server.close().closeAllConnections();
  });
  return store;
}

export const pointOf = (v: number | string, timeNs = 2_000n): Point => ({
  measurement: 'm',
  tags: {},
  fields: { v },
  timeNs,
});

export const V2_SETTINGS = { driver: 'influx', org: 'home & garden', bucket: 'sensors', token: 'secret' };

/**
 * Mock of InfluxDB 2, based on http/write_handler.go in influxdata/influxdb and
 * https://docs.influxdata.com/influxdb/v2/write-data/troubleshoot/. Its retention starts at timestamp 1000.
 */
export function influx2(stored: Set<string>): Engine {
  const headers = { 'x-influxdb-version': 'v2.7.12' };
  const fail = (status: number, code: string, message: string): Reply => ({ status, headers, body: { code, message } });
  return ({ url, headers: { authorization }, lines }) => {
    const { org, bucket, precision } = Object.fromEntries(url.searchParams);
    if (url.pathname !== '/api/v2/write') return fail(404, 'not found', 'path not found');
    if (authorization !== `Token ${V2_SETTINGS.token}`) return fail(401, 'unauthorized', 'unauthorized access');
    if (precision !== 'ns') return fail(400, 'invalid', 'invalid precision');
    if (org === undefined) return fail(400, 'invalid', 'Please provide either orgID or org');
    if (org !== V2_SETTINGS.org) return fail(404, 'not found', `organization name "${org}" not found`);
    if (bucket !== V2_SETTINGS.bucket) return fail(404, 'not found', `bucket "${bucket}" not found`);
    const kept = lines.filter((line) => Number(line.split(' ').at(-1)) >= 1_000);
    for (const line of kept) stored.add(line);
    const dropped = lines.length - kept.length;
    if (dropped === 0) return { status: 204, headers };
    const message = `failure writing points to database: partial write: points beyond retention policy dropped=${dropped}`;
    return fail(422, 'unprocessable entity', message);
  };
}

const COLUMNS_MAX = 500;

/**
 * Mock of InfluxDB 3 Core, based on influxdb3_server/src/http.rs and influxdb3_write/src/write_buffer/validator.rs in
 * influxdata/influxdb: no version header, a different error format per API, and partial writes only in its own. It rejects text in
 * the field `v`.
 */
export function influx3(stored: Set<string>, bytesMax = 100): Engine {
  let columns = new Set(['time']);
  return ({ url, lines }) => {
    const [isV2, isV3] = [url.pathname === '/api/v2/write', url.pathname === '/api/v3/write_lp'];
    const invalid = (message: string, data: object | null): Reply => ({
      status: 400,
      body: isV2 ? { code: 'invalid', message } : { error: message, data },
    });
    if (url.searchParams.get(isV2 ? 'bucket' : 'db')?.includes('.'))
      return invalid('invalid character in database name', null);
    // Version 3.0 has no short names.
    if (isV3 && url.searchParams.get('precision') !== 'nanosecond')
      return invalid('serde error: unknown variant', null);
    if (lines.join('\n').length > bytesMax) {
      const message = `max request size (${bytesMax} bytes) exceeded`;
      return { status: 413, body: isV2 ? { code: 'request too large', message } : message };
    }
    const pending = new Set(columns);
    const faultOf = (line: string): string | undefined => {
      if (line.includes('v="')) return "invalid column type for column 'v'";
      for (const [name] of line.matchAll(/\w+(?==)/g)) {
        if (!pending.has(name) && pending.size >= COLUMNS_MAX)
          return `Update to schema would exceed number of columns per table limit of ${COLUMNS_MAX} columns`;
        pending.add(name);
      }
      return undefined;
    };
    const faults = lines.map(faultOf);
    const data = faults.flatMap((error_message, at) => (error_message ? { error_message, line_number: at + 1 } : []));
    if (data[0] !== undefined && (!isV3 || url.searchParams.get('accept_partial') === 'false')) {
      const v2 = `write buffer error: line protocol parse failed: ${data[0].error_message}`;
      return invalid(isV2 ? v2 : 'line protocol parsing error', data[0]);
    }
    columns = pending;
    for (const [at, line] of lines.entries()) if (faults[at] === undefined) stored.add(line);
    if (data.length === 0) return { status: 204 };
    const status = faults.some((fault) => fault?.startsWith('Update to schema')) ? 422 : 400;
    return { status, body: { error: 'partial write of line protocol occurred', data } };
  };
}
