import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, it, vi } from 'vitest';
import { status } from '../../../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { PASSWORD, startEmbedded, tempFolder, USERNAME } from '../../../store/servers.ts';
import { clusterStatus } from '../../../support/cluster-status.ts';
import { plainStatus } from '../../support/gateways.ts';

const DAY_MS = 86_400_000;
const undo: (() => unknown)[] = [];
afterEach(async () => {
  for (const each of undo.splice(0).reverse()) await each();
});

it('does not count readings expired by retention as lost', async () => {
  const store = await startEmbedded();
  undo.push(() => store.stop());
  const plain = plainStatus('gateway-1');
  const account = { ...plain.account, sent: 3, stored: 3, received: 3 };
  const answer = JSON.stringify({ ...plain, account, ...clusterStatus(account) });
  const gateway = createServer((_request, response) => response.end(answer)).listen(0, '127.0.0.1');
  await once(gateway, 'listening');
  undo.push(() => gateway.close());
  const folder = tempFolder();
  undo.push(() => folder.remove());
  await saveEndpoints(folder.path, {
    ready: true,
    brokers: [],
    console: '',
    username: USERNAME,
    password: PASSWORD,
    site: 'home',
    gateways: [{ id: 'gateway-1', http: `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`, pid: 0 }],
    store: { url: store.url, db: 'lattice', pid: 0 },
    dataDir: folder.path,
  });
  const post = async (path: string, body: string | URLSearchParams): Promise<void> => {
    const headers = { authorization: basicAuthHeader(USERNAME, PASSWORD) };
    expect((await fetch(store.url + path, { method: 'POST', headers, body })).ok).toBe(true);
  };
  const told = async () => {
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    const code = await status({ data: folder.path, json: true });
    const mesh = JSON.parse(String(write.mock.calls[0]?.[0]));
    write.mockRestore();
    return { code, closed: mesh.closed, storeCount: mesh.storeCount };
  };

  const stamps = [10, 5, 0].map((days) => Date.now() - days * DAY_MS - 1_000);
  const lines = stamps.map((ms, seq) => `reading,device=d seq=${seq} ${ms}000000`);
  await post('/write?db=lattice', lines.join('\n'));
  expect(await told()).toEqual({ code: 0, closed: true, storeCount: 3 });
  // The retention that `lattice up --keep-days 3` sets.
  await post('/query', new URLSearchParams({ q: 'ALTER RETENTION POLICY "autogen" ON "lattice" DURATION 3d' }));
  expect(await told()).toEqual({ code: 0, closed: true, storeCount: 1 });
});
