import { type ClientRequest, request } from 'node:http';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { limitedQueries } from '../../../cli/clients/limited-queries.ts';
import { Quota } from '../../../core/base/structures/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { BodyBudget } from '../../../store/http/body-budget.ts';
import { eventually } from '../../support/eventually.ts';
import { ask, PASSWORD, sendLines, startEmbedded, type TestServer, USERNAME } from '../servers.ts';

const QUEUE_BYTES_MAX = 100_000;

let server: TestServer;
const begun: ClientRequest[] = [];

beforeEach(async () => {
  server = await startEmbedded({ limits: { writeQueueBytesMax: QUEUE_BYTES_MAX } });
  await ask(server.url, { q: 'CREATE DATABASE db' });
});
afterEach(async () => {
  for (const one of begun.splice(0)) one.destroy();
  await server.stop();
});

const credentials = { authorization: `Basic ${Buffer.from(`${USERNAME}:${PASSWORD}`).toString('base64')}` };

/** Sends a request's headers and withholds its body. */
function begin(path: string, headers: Record<string, string | number>): void {
  const one = request(`${server.url}${path}`, { method: 'POST', headers });
  one.on('error', () => {}).flushHeaders();
  begun.push(one);
}

const writePacked = async (): Promise<number> => {
  const headers = { ...credentials, 'content-encoding': 'gzip' };
  const body = gzipSync('m v=1 1');
  return (await fetch(`${server.url}/write?db=db`, { method: 'POST', headers, body })).status;
};

test.each(['gzip', 'identity'])('slow bodies (%s) share one limit across all entry points', async (encoding) => {
  begin('/write?db=db', { ...credentials, 'content-length': QUEUE_BYTES_MAX, 'content-encoding': encoding });
  await eventually(async () => expect(await writePacked()).toBe(503));
  expect(await limitedQueries({ store: { url: server.url } } as Endpoints)).toMatchObject({ requestsRefused: 1 });
  begun.pop()?.destroy();
  await eventually(async () => expect(await writePacked()).toBe(204));
  expect((await sendLines(server.url, 'db', 'm v=1 1')).status).toBe(204);
});

test('unauthenticated clients cannot fill the memory with queries', async () => {
  const headers = { 'content-length': 1024 * 1024 };
  const body = new URLSearchParams({ q: 'SHOW DATABASES', u: USERNAME, p: PASSWORD });
  const post = async () => (await fetch(`${server.url}/query`, { method: 'POST', body })).status;
  for (let n = 0; n < 16; n++) begin('/query', headers);
  await eventually(async () => expect(await post()).toBe(503));
  expect((await ask(server.url, { q: 'SHOW DATABASES' }, 'GET')).status).toBe(200);
  for (const one of begun.splice(0)) one.destroy();
  await eventually(async () => expect(await post()).toBe(200));
});

test("has room for a gateway's write beside another account's stalled bodies", () => {
  const budget = new BodyBudget(new Quota('writes', 1_000));
  const release = budget.reserve('reader', 1_000);
  expect(budget.reserve('reader', 50)).toBeUndefined();
  expect(budget.reserve('gateway', 50)).toBeDefined();
  release?.();
  expect(budget.reserve('reader', 50)).toBeDefined();
});
