import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MeshRun } from '../../../../cli/commands/up/mesh-run.ts';
import { loadEndpoints, readCounts } from '../../../../core/site/local-mesh/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePortBase } from '../../../support/free-port.ts';

/* A mesh whose processes report ready but do not listen, so that every path probe fails. */
const entry = fileURLToPath(new URL('fake-process.ts', import.meta.url));
const warnings: string[] = [];
let dataDir: string;
let notesPath: string;
let run: MeshRun;
const notes = (): string[] => readFileSync(notesPath, 'utf8').trimEnd().split('\n');

beforeAll(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'lattice-run-'));
  notesPath = join(dataDir, 'notes');
  process.env['FAKE_PROCESS_NOTES'] = notesPath;
  run = new MeshRun({
    brokers: 1,
    gateways: 1,
    devices: 0,
    demo: true,
    portBase: await freePortBase(),
    dataDir,
    entry,
    onRestarting: () => {},
    onWarning: (text) => warnings.push(text),
  });
});
afterAll(async () => {
  await run.stop();
  delete process.env['FAKE_PROCESS_NOTES'];
  rmSync(dataDir, { recursive: true, force: true });
});

describe('MeshRun', () => {
  it('warns of a broken path, and still starts the devices', async () => {
    const endpoints = await run.start();
    expect(warnings).toEqual([
      expect.stringMatching(
        /^A probe from broker-1 via gateway-1 failed at "broker" \(.*\); readings are buffered on disk until/,
      ),
    ]);
    const stages = [0, 2, 4].map((at) =>
      notes()
        .slice(at, at + 2)
        .sort()
        .join(', '),
    );
    expect(stages).toEqual(['start broker, start store', 'start console, start gateway', 'start shim, start sim']);
    // Each login link has the time of its issue.
    const link = expect.stringContaining(`${new URL(endpoints.console).origin}/?token=`);
    expect(loadEndpoints(dataDir)).toEqual({ ...endpoints, console: link });
    expect(readCounts(dataDir)).toEqual({ brokers: 1, gateways: 1, stores: 1 });
  });

  it('updates the endpoints file when processes restart', async () => {
    const before = loadEndpoints(dataDir);
    const pids = [before.store.pid, before.brokers[0]?.pid, before.gateways[0]?.pid] as number[];
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await eventually(() => {
      const { store, brokers, gateways } = loadEndpoints(dataDir);
      for (const pid of [store.pid, brokers[0]?.pid, gateways[0]?.pid]) {
        expect(pid).toBeGreaterThan(0);
        expect(pids).not.toContain(pid);
      }
      for (const name of ['store', 'broker', 'gateway']) {
        expect(notes().filter((note) => note === `start ${name}`)).toHaveLength(2);
      }
    });
  });

  it('stops the simulator first, the shim after the gateways that switch it, and brokers and store last', async () => {
    await run.stop();
    const order = notes().flatMap((note) => (note.startsWith('stop ') ? [note.slice(5)] : []));
    expect([order[0], order[3]]).toEqual(['sim', 'shim']);
    expect(order.slice(1, 3).sort()).toEqual(['console', 'gateway']);
    expect(order.slice(4).sort()).toEqual(['broker', 'store']);
  });
});
