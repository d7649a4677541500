import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemClock } from '../../../core/time/index.ts';
import { createStore, storeTargetSchema } from '../../../gateway/outputs/index.ts';

let server: Server;
beforeAll(async () => {
  server = createServer((request, response) => {
    request
      .resume()
      .on('end', () => response.writeHead(200, { 'content-type': 'text/html' }).end('<p>Please log in</p>'));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
});
afterAll(() => server?.close());

it.each(['embedded', 'influx', 'victoriametrics'])('the page of a proxy is no stored write for %s', async (driver) => {
  const { port } = server.address() as AddressInfo;
  const target = storeTargetSchema.parse({ driver, url: `http://127.0.0.1:${port}` });
  const store = createStore(target, { clock: systemClock });
  const point = {
    measurement: 'reading',
    tags: { device: 'd1' },
    fields: { temperature: 1 },
    timeNs: 1_800_000_000_000_000_000n,
  };
  await expect(store.write([point])).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
  await store.close();
});
