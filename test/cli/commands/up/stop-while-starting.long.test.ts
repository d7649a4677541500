import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, expect, it } from 'vitest';
import { MeshRun } from '../../../../cli/commands/up/mesh-run.ts';
import { freePortBase } from '../../../support/free-port.ts';

const dataDir = mkdtempSync(join(tmpdir(), 'lattice-stop-'));
const notesPath = join(dataDir, 'notes');
let run: MeshRun;
afterEach(async () => {
  await run.stop();
  delete process.env['FAKE_PROCESS_NOTES'];
  rmSync(dataDir, { recursive: true, force: true });
});

it('starts no devices after a mesh is stopped during startup', async () => {
  process.env['FAKE_PROCESS_NOTES'] = notesPath;
  const portBase = await freePortBase();
  let stopped: Promise<void> | undefined;
  const warned = new Promise<void>((resolve) => {
    run = new MeshRun({
      brokers: 1,
      gateways: 1,
      devices: 0,
      demo: true,
      dataDir,
      onRestarting: () => {},
      entry: fileURLToPath(new URL('fake-process.ts', import.meta.url)),
      portBase,
      // Stop at the first warning, which comes while the data paths are being probed, the longest phase of startup.
      onWarning: () => {
        stopped ??= run.stop();
        resolve();
      },
    });
  });
  void run.start();
  await warned;
  await stopped;
  // Wait long enough for a wrongly started process to record its start in the notes file.
  await sleep(5_000);
  expect(readFileSync(notesPath, 'utf8')).not.toMatch(/start (sim|shim)/);
});
