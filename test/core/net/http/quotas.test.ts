import { request } from 'node:http';
import fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { limitBodies, quotasOf } from '../../../../core/net/http/index.ts';
import { eventually } from '../../../support/eventually.ts';

it("refuses a user's stalled bodies beyond the limit, and takes another user's", async () => {
  const app = fastify({ bodyLimit: 8 * 2 ** 20, forceCloseConnections: true });
  onTestFinished(() => app.close());
  limitBodies(app, ({ url }) => url.slice(1));
  const url = await app.post('/:user', () => 'ok').listen({ host: '127.0.0.1', port: 0 });
  const options = { method: 'POST', agent: false, headers: { 'content-type': 'text/plain' } };
  const stalled = Array.from({ length: 10 }, () => request(`${url}/hog`, options).on('error', () => {}));
  for (const each of stalled) each.write('x');
  await eventually(() => expect(quotasOf(app).refusals()).toMatchObject([{ account: 'hog', count: 2 }]));
  const post = async (user: string) => (await fetch(`${url}/${user}`, { method: 'POST', body: 'x' })).ok;
  expect([await post('hog'), await post('other')]).toEqual([false, true]);
  for (const each of stalled) each.destroy();
  await eventually(async () => expect(await post('hog')).toBe(true));
});
