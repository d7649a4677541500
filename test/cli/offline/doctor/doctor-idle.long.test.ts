import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { ENTRY } from '../../../support/mesh.ts';

it('also ends when a gateway with no shard by hashing is silent, as gateway-1 of sixteen', async () => {
  const data = await mkdtemp(join(tmpdir(), 'lattice-doctor-'));
  const silent = 'http://127.0.0.1:1';
  await saveEndpoints(data, {
    ready: true,
    console: '',
    username: 'operator',
    password: 'right',
    site: 'home',
    dataDir: data,
    brokers: [{ id: 'broker-1', host: '127.0.0.1', port: 1, wsPort: 1, pid: 0 }],
    gateways: Array.from({ length: 16 }, (_, index) => ({ id: `gateway-${index + 1}`, http: silent, pid: 0 })),
    store: { url: silent, db: 'lattice', pid: 0 },
  });
  // Run in a child process, so that it can be killed if it hangs.
  const args = [ENTRY, 'doctor', '--data', data, '--timeout-s', '1', '--json'];
  const { code, stdout } = await new Promise<{ code: unknown; stdout: string }>((resolve) => {
    execFile(process.execPath, args, { timeout: 30_000, killSignal: 'SIGKILL' }, (error, stdout) =>
      resolve({ code: error?.code, stdout }),
    );
  });
  await rm(data, { recursive: true });
  expect(code).toBe(1);
  expect(JSON.parse(stdout).paths).toHaveLength(16);
});
