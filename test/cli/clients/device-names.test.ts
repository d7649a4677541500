import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { ownName } from '../../../cli/clients/device-names.ts';
import { saveEndpoints } from '../../../core/local-mesh/index.ts';

it("finds a device's own name at a gateway of 0.3.0, which has only the list of renames", async () => {
  const app = Fastify().get('/data/edits', async () => ({ edits: [], renamed: [['pi', 'pump']] }));
  const http = await app.listen({ host: '127.0.0.1', port: 0 });
  const data = await mkdtemp(join(tmpdir(), 'lattice-names-'));
  onTestFinished(() => app.close().then(() => rm(data, { recursive: true })));
  await saveEndpoints(data, {
    ready: true,
    brokers: [],
    store: { url: '', db: '', pid: 0 },
    console: '',
    dataDir: data,
    username: 'operator',
    password: 'right',
    site: 'north',
    gateways: [{ id: 'gateway-1', http, pid: 0 }],
  });
  expect([await ownName({ data }, 'pump'), await ownName({ data, site: 'barn' }, 'pump')]).toEqual(['pi', 'pump']);
});
