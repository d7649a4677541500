import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { callGateways, findAtGateways, neverSent, operation } from '../../../../core/clients/gateway-client/index.ts';

const response = z.object({ url: z.string() });
const READ = operation('GET /things/:name', '', { query: z.object({ q: z.string().optional() }), response });
const CHANGE = operation('POST /things', '', { response });
const IDEMPOTENT = operation('PUT /things', '', { isIdempotent: true, response });
const named = { params: { name: 'a' } };

const works: RequestListener = ({ url }, reply) => reply.end(JSON.stringify({ url }));
const fails =
  (status: number, code: string): RequestListener =>
  (_request, reply) =>
    reply.writeHead(status).end(JSON.stringify({ code }));
const LOSSES: Record<string, RequestListener> = {
  'closes the connection': ({ socket }) => socket.destroy(),
  'resets the connection': ({ socket }) => socket.resetAndDestroy(),
  'breaks off its response': (_request, reply) =>
    reply.writeHead(200, { 'content-length': 99 }).write('{"u', () => reply.destroy()),
};

/** A site with one gateway for each listener; the port of an undefined one is closed. */
async function site(...listeners: (RequestListener | undefined)[]) {
  const requests = listeners.map(() => 0);
  const servers = listeners.map((listener, at) =>
    createServer(listener)
      .on('request', () => requests[at]!++)
      .listen(0, '127.0.0.1'),
  );
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const gateways = servers.map((server) => ({ http: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }));
  for (const server of servers.filter((_, at) => listeners[at] === undefined)) server.close();
  onTestFinished(() => servers.forEach((server) => void server.close().closeAllConnections()));
  return { username: 'operator', password: 'right', gateways, requests };
}

it('sends a change to the next gateway if the first refuses the connection', async () => {
  expect(await callGateways(await site(undefined, works), CHANGE)).toEqual({ url: '/things' });
  await expect(callGateways(await site(undefined, undefined), CHANGE)).rejects.toMatchObject({ code: 'UNREACHABLE' });
});

it.each(Object.entries(LOSSES))('repeats only idempotent requests if a gateway %s', async (_, loss) => {
  const changed = await site(loss, works);
  await expect(callGateways(changed, CHANGE)).rejects.toMatchObject({ code: 'COORDINATION_TIMEOUT' });
  expect(changed.requests).toEqual([1, 0]);
  expect(await callGateways(await site(loss, works), IDEMPOTENT)).toEqual({ url: '/things' });
  expect(await callGateways(await site(loss, works), READ, named)).toEqual({ url: '/things/a' });
  await expect(callGateways(await site(loss), READ, named)).rejects.toMatchObject({ code: 'UNREACHABLE' });
});

it('does not repeat a change that timed out, or that a gateway could not finish', async () => {
  const [silent, cutOff] = [await site(() => {}, works), await site(fails(503, 'UNREACHABLE'), works)];
  await expect(callGateways(silent, CHANGE, { timeoutMs: 20 })).rejects.toMatchObject({ code: 'COORDINATION_TIMEOUT' });
  await expect(callGateways(cutOff, CHANGE)).rejects.toMatchObject({ code: 'UNREACHABLE' });
  expect([silent.requests[1], cutOff.requests[1]]).toEqual([0, 0]);
});

it("stays with the gateway that responded, and reports a gateway's refusal", async () => {
  const two = await site(LOSSES['closes the connection'], works);
  for (const _ of [1, 2]) await callGateways(two, READ, named);
  expect(two.requests).toEqual([1, 2]);
  await expect(callGateways(await site(fails(404, 'JOB_UNKNOWN'), works), READ, named)).rejects.toMatchObject({
    code: 'JOB_UNKNOWN',
  });
  expect(await findAtGateways(await site(fails(404, 'NOT_FOUND'), works), READ, named)).toBeUndefined();
});

it('encodes the path and the query', async () => {
  const call = { params: { name: 'a/b?:c' }, query: { q: 'x&y' } };
  expect(await callGateways(await site(works), READ, call)).toEqual({ url: '/things/a%2Fb%3F%3Ac?q=x%26y' });
});

const errno = (code: string, syscall?: string): Error => Object.assign(new Error(code), { code, syscall });
it.each([
  [errno('EAI_AGAIN', 'getaddrinfo'), true],
  [errno('EHOSTUNREACH', 'connect'), true],
  [errno('UND_ERR_CONNECT_TIMEOUT'), true],
  [new AggregateError([errno('ENETUNREACH', 'connect'), errno('ETIMEDOUT', 'connect')]), true],
  [errno('EHOSTUNREACH', 'read'), false],
  [errno('ETIMEDOUT', 'read'), false],
  [errno('UND_ERR_SOCKET'), false],
  [undefined, false],
])('treats %s as never sent: %s', (cause, expected) => {
  expect(neverSent(new TypeError('fetch failed', { cause }))).toBe(expected);
});
