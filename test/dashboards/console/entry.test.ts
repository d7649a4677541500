import Fastify from 'fastify';
import { expect, it } from 'vitest';
import { checkEntry, type ProxySettings, proxyOptions } from '../../../dashboards/console/http/entry.ts';

const PUBLIC = { publicUrl: 'https://farm.example/lattice', trustedProxies: [] };

/** Sends a POST to a new console server. The server has no proxy settings at first, and gets `loaded` while it handles the request. */
async function post(loaded: ProxySettings['current'], headers = {}, url = '/echo', remoteAddress = '127.0.0.1') {
  const settings = {
    current: undefined,
    refresh: async (): Promise<unknown> => Object.assign(settings, { current: loaded }),
  };
  const app = Fastify(proxyOptions(settings));
  checkEntry(app, { names: [], settings, hasTls: false });
  app.post('/echo', async ({ entry, ip, body }) => ({ ...entry, ip, body }));
  return (await app.inject({ method: 'POST', url, headers, remoteAddress, body: { a: 1 } })).json();
}

it('routes with and without the path, from the first request', async () => {
  for (const url of ['/echo', '/lattice/echo']) expect((await post(PUBLIC, {}, url)).body).toEqual({ a: 1 });
  for (const url of ['/latticeecho', '/lattice/lattice/echo'])
    expect((await post(PUBLIC, {}, url)).statusCode).toBe(404);
});

it('accepts the public host and origin, and no other', async () => {
  const ownName = { ...PUBLIC, publicUrl: 'https://farm.example' };
  for (const headers of [{ host: 'farm.example' }, { origin: 'https://farm.example' }]) {
    expect((await post(ownName, headers)).isSecure).toBe(true);
    expect((await post(undefined, headers)).message).toContain('not loaded yet');
  }
  expect((await post(ownName, { host: 'farm.example:8080' })).isSecure).toBe(false);
  for (const origin of ['https://other.example', 'http://farm.example', 'https://farm.example:444', 'null'])
    expect((await post(ownName, { origin })).message).toContain('--public-url');
  expect((await post(ownName, { host: 'other.example' })).message).toContain('--public-url');
});

it('takes the address that a trusted proxy saw, and no other forwarded one', async () => {
  const headers = { 'x-forwarded-for': '192.0.2.1, 192.0.2.2' };
  const named = { trustedProxies: ['127.0.1.0/24', '::1'] };
  for (const peer of ['127.0.1.9', '::ffff:127.0.1.9', '::1'])
    expect((await post(named, headers, '/echo', peer)).ip).toBe('192.0.2.2');
  for (const settings of [named, PUBLIC, undefined]) expect((await post(settings, headers)).ip).toBe('127.0.0.1');
});

it('counts no request as local that may have come through a proxy', async () => {
  expect((await post({ trustedProxies: [] })).isLocal).toBe(true);
  for (const name of ['x-forwarded-for', 'forwarded', 'via', 'x-real-ip'])
    expect((await post({ trustedProxies: [] }, { [name]: '127.0.0.1' })).isLocal).toBe(false);
  for (const settings of [PUBLIC, { trustedProxies: ['::1'] }, undefined])
    expect((await post(settings)).isLocal).toBe(false);
});
