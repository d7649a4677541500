import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { entryOf } from '../../bin/launcher/entry.js';
import { eventually } from '../support/eventually.ts';
import { freeze } from '../support/freeze.ts';
import { isRunning, TestMesh } from '../support/mesh.ts';
import { archiveData } from './releases.ts';
import { command, connectTo } from './scenario.ts';
import { HISTORY } from './serve-scenario.ts';

export const SESSION = { clientId: 'display', topic: 'homeassistant/display', payload: 'queued' };

/** Archives a killed mesh that has lost its third broker's disk. That broker's readings and session are left only in journal copies. */
export async function recordCopies(checkout: string, archive: string): Promise<void> {
  const mesh = await TestMesh.prepare();
  mesh.entry = entryOf(checkout);
  mesh.configure({ broker: { ack: 'replicated' } });
  try {
    await mesh.up('--brokers', '3', '--gateways', '1', '--no-demo');
    await eventually(() => command(mesh, 'status'), 60_000, 500);
    const { username, password, brokers, gateways, store } = mesh.endpoints;
    // Freeze the supervisor, so that it does not restart the gateway.
    await freeze(mesh.pid);
    try {
      process.kill(gateways[0]!.pid, 'SIGKILL');
      const display = await connectTo(mesh, { username, password, clientId: SESSION.clientId, clean: false }, 2);
      await display.client.subscribeAsync(SESSION.topic, { qos: 1 });
      await display.client.endAsync();
      const { client } = await connectTo(mesh, { username, password }, 2);
      await client.publishAsync(SESSION.topic, SESSION.payload, { qos: 1 });
      for (const reading of HISTORY)
        await client.publishAsync('mesh/v1/home/freezer/state', JSON.stringify(reading), { qos: 1 });
      client.end(true);
    } finally {
      for (const { pid } of [...brokers, store, mesh]) process.kill(pid, 'SIGKILL');
    }
    await eventually(() => assert(!isRunning(mesh.pid)));
    rmSync(join(mesh.dataDir, 'broker-3'), { recursive: true });
    archiveData(mesh.dataDir, archive);
  } finally {
    await mesh.destroy();
  }
}
