import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { bulkWork } from '../../../../core/base/process/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import type { DeviceEntry } from '../../../../gateway/devices/registry/index.ts';
import { exportRoutes } from '../../../../gateway/features/export/routes.ts';
import { factsOf } from '../../../../gateway/history/index.ts';
import { consumption, HOUR_MS, type Reading, START_MS } from '../../../core/history/consumption/site.ts';

it.each([
  ['tcp://meter', -1, undefined, null],
  ['tcp://meter', 1, undefined, 19],
  ['tcp://meter', -1, 'total', 0],
  ['http://meter', -1, undefined, 0],
] as const)('a counter from %s with steps of %d, set to %s, gives %s', async (source, step, kind, amount) => {
  const meta = { poll: { source } } as NonNullable<DeviceEntry['meta']>;
  const describe = () => factsOf('grid', { meta, kinds: { grid: 'total' } }, kind && { kind });
  const readings = Array.from({ length: 20 }, (_, at): Reading => [START_MS + at * HOUR_MS, 9_000 + at * step]);
  const { amounts, warning } = await consumption(readings, { metric: 'grid', describe });
  expect([amounts, warning.includes('--kind')]).toEqual([[amount], step < 0]);
});

it.each(['ends', 'fails', 'loses its client'])('counts as bulk work until it %s', async (outcome) => {
  const store = createServer().listen(0, '127.0.0.1');
  await once(store, 'listening');
  const app = fastify({ forceCloseConnections: true });
  onTestFinished(async () => {
    store.close().closeAllConnections();
    await app.close();
  });
  exportRoutes(app, async () => ({
    site: 'home',
    timeZone: 'UTC',
    store: storeTargetSchema.parse({ url: `http://127.0.0.1:${(store.address() as AddressInfo).port}` }),
    device: () => undefined,
    setting: () => undefined,
    calibrations: () => [],
    clock: systemClock,
  }));
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const client = new AbortController();
  const [served, queried] = [once(app.server, 'request'), once(store, 'request')];
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
    signal: client.signal,
  };
  const text = fetch(`${url}/data/export`, request).then((response) => response.text(), String);
  const [[, reply], [, query]] = (await Promise.all([served, queried])) as [ServerResponse[], ServerResponse[]];
  expect(bulkWork.running).toBe(1);

  if (outcome === 'loses its client') {
    client.abort();
    await once(reply!, 'close');
  }
  query!.writeHead(outcome === 'fails' ? 400 : 200, { 'content-type': 'application/json' });
  query!.end(outcome === 'fails' ? '{"error":"no"}' : '{"results":[{"statement_id":0}]}');
  expect(await text).toContain({ ends: '"type":"end"', fails: '"type":"error"' }[outcome] ?? 'AbortError');
  await expect.poll(() => bulkWork.running).toBe(0);
});
