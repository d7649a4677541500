import { expect, it, onTestFinished } from 'vitest';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import { kill } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice, run, TestMesh } from '../../../support/mesh.ts';
import { assertShardsBalanced } from '../../../support/mesh-faults.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { startCrashableVictoria } from './server.ts';

const DEVICES = 12;
const ROUND = 10 * DEVICES;
const WAIT = { timeout: 90_000, interval: 500 };

describeWithPeers('a mesh on VictoriaMetrics', ['victoria-metrics', 'mosquitto_pub'], () => {
  it('has every reading once after SIGKILLs of the store, alone and with a gateway', async () => {
    const victoria = await startCrashableVictoria();
    onTestFinished(() => victoria.stop());
    const [mesh, killed] = [await TestNode.prepare(), await TestMesh.prepare()];
    killed.command = 'serve';
    const nodes = [mesh, killed, await TestNode.prepare()];
    onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.destroy()))));
    for (const node of nodes) {
      node.configure({ gateway: { store: { driver: 'victoriametrics', url: victoria.url } } });
      await node.up(
        '--roles',
        'broker,gateway',
        ...(node === mesh ? [] : ['--join', (await mesh.json('token create')).token]),
      );
    }
    await eventually(() => assertShardsBalanced(nodes[2]!));
    const startMs = Date.now() - 60_000;
    let sent = 0;
    const isComplete = (): Promise<void> =>
      expect.poll(() => victoria.values('reading_n'), WAIT).toEqual(Array.from({ length: sent }, (_, n) => n));
    /** Publishes a round of readings. Resolves once VictoriaMetrics has acknowledged them, seconds before it flushes them to disk. */
    const publishRound = async (): Promise<void> => {
      for (let device = 0; device < DEVICES; device++) {
        const lines = Array.from({ length: ROUND / DEVICES }, (_, at) => {
          const numbered = device % 2 === 0 && { boot: 'b', seq: (sent / ROUND) * (ROUND / DEVICES) + at };
          const n = sent + device * (ROUND / DEVICES) + at;
          return `${JSON.stringify({ ...numbered, ts: startMs + n, n })}\n`;
        });
        const topic = `mesh/v1/${mesh.endpoints.site}/d${device}/state`;
        await run('mosquitto_pub', [...mesh.mosquittoArgs(0), '-q', '1', '-t', topic, '-l'], lines.join(''));
      }
      sent += ROUND;
      await isComplete();
    };
    const status = async (): Promise<{ gateways: GatewayStatus[]; delivery: { counts: object } }> =>
      JSON.parse((await lattice('status', '--json', '--data', mesh.dataDir)).stdout);

    // Two rounds, because new series may already be flushed by the time they become searchable.
    await publishRound();
    await publishRound();
    await victoria.crash();
    await isComplete();

    await publishRound();
    await kill(killed);
    await victoria.crash();
    // The killed gateway cannot resend the writes that VictoriaMetrics lost in the crash, so the gateways that took over its shards must.
    await isComplete();
    await killed.up('--roles', 'broker,gateway');

    await eventually(
      async () => {
        const { gateways, delivery } = await status();
        expect(delivery).toMatchObject({ counts: { stored: sent, queued: 0, dropped: 0, rejected: 0 } });
        expect(gateways.some(({ stores }) => (stores?.[0]?.replay?.resent ?? 0) > 0)).toBe(true);
      },
      WAIT.timeout,
      2_000,
    );
    // Readings counted as stored survive a crash with no gateway running.
    await Promise.all(nodes.map((node) => node.interrupt()));
    await victoria.crash();
    await isComplete();
  });
});
