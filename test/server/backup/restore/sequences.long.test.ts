import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { shimConfigSchema } from '../../../../firmware-shim/config.ts';
import { startShim } from '../../../../firmware-shim/shim.ts';
import { startInfluxd } from '../../../dashboards/support/influxd.ts';
import { startCrashableVictoria } from '../../../gateway/outputs/victoria/server.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { describeWithPeers } from '../../../support/peers.ts';

async function start(...args: string[]) {
  const node = await TestNode.start(...args);
  const folder = mkdtempSync(join(tmpdir(), 'lattice-sequences-'));
  onTestFinished(() => node.destroy().finally(() => rmSync(folder, { recursive: true })));
  const restore = async (name: string): Promise<void> => {
    await node.interrupt();
    rmSync(node.dataDir, { recursive: true });
    await node.cli('restore', join(folder, name));
    await node.up();
  };
  const reports = (storePoints: number, missing: number) =>
    eventually(async () => {
      const status = JSON.parse((await lattice('status', '--json', '--data', node.dataDir)).stdout);
      expect(status).toMatchObject({ storePoints, account: { missing }, closed: missing === 0 });
    });
  return { node, folder, restore, reports };
}

it("counts as missing only a shim's readings between the backup and the restore", async () => {
  const { node, folder, restore, reports } = await start();
  const socketPath = join(folder, 'socket');
  const config = shimConfigSchema.parse({
    device: 'pi',
    username: 'pi',
    password: (await node.json('device add pi')).password,
    brokers: [`mqtt://127.0.0.1:${node.broker(0).port}`],
    dataDir: join(folder, 'shim'),
    socketPath,
    sysfsRoot: folder,
    intervalMs: 3_600_000,
    time: { waitMsMax: 0 },
  });
  const send = async (readings: number, stored: number, missing: number): Promise<void> => {
    const shim = await startShim(config, { log: pino({ level: 'silent' }) });
    // The shim takes one reading itself as it starts.
    connect(socketPath)
      .end('{"temperature":4}\n'.repeat(readings - 1))
      .resume();
    await reports(stored, missing).finally(() => shim.stop());
  };
  await send(5, 5, 0);
  await node.cli('backup', join(folder, 'file'));
  await node.cli('backup --snapshot', join(folder, 'snapshots'));
  await restore('file');
  await send(3, 8, 0);
  await restore('snapshots');
  await send(1, 6, 3);
  await node.cli('gap ack --all');
  await reports(6, 0);
});

it('reports a hole in the backup and the losses of a renamed device, but no declared gap or deletion', async () => {
  const { node, folder, restore, reports } = await start();
  const startMs = Date.now() - 60_000;
  const send = async (device: string, ...numbers: number[]): Promise<void> => {
    for (const seq of numbers)
      await node.cli(`pub mesh/v1/home/${device}/state`, JSON.stringify({ boot: 'a', seq, ts: startMs + seq, v: 1 }));
  };
  const time = (seq: number): string => new Date(startMs + seq).toISOString();
  await send('late', 1, 3, 6);
  await node.cli('pub mesh/v1/home/late/gap {"boot":"a","fromSeq":4,"toSeq":5,"cause":"BUFFER_FULL"}');
  await send('edited', 1, 2, 3, 4);
  await send('old', 1, 2);
  await reports(9, 1);
  await node.cli(`data delete --device edited --from ${time(2)} --to ${time(3)} --yes`);
  await node.cli('device rename old new');
  await node.cli('backup', join(folder, 'file'));
  await restore('file');
  await reports(8, 1);
  await send('late', 2);
  await reports(9, 0);
  await send('old', 7);
  await reports(10, 4);
});

describeWithPeers('with an external store [full]', ['influxd', 'victoria-metrics'], () => {
  it.for([
    ['InfluxDB', startInfluxd],
    ['VictoriaMetrics', startCrashableVictoria],
  ] as const)('counts as missing only the readings that %s lacks', async ([engine, startStore]) => {
    const store = await startStore();
    onTestFinished(() => store.stop());
    const { node, folder, restore } = await start('--store', store.url);
    const startMs = Date.now() - 60_000;
    const send = async (device: string, boot: number, ...numbers: number[]): Promise<void> => {
      for (const seq of numbers) {
        const reading = { boot: `b${boot}`, seq, ts: startMs + 100 * boot + seq, v: 1 };
        await node.cli(`pub mesh/v1/home/${device}/state`, JSON.stringify(reading));
      }
    };
    const missingAt = (storePoints: number) =>
      eventually(
        async () => {
          const status = JSON.parse((await lattice('status', '--json', '--data', node.dataDir)).stdout);
          expect(status.storePoints).toBe(storePoints);
          return status.account.missing;
        },
        45_000,
        500,
      );
    await send('pi', 0, 1, 2);
    await node.cli('backup', join(folder, 'file'));
    await node.cli('pub mesh/v1/home/pi/gap {"boot":"b1","fromSeq":4,"toSeq":5,"cause":"BUFFER_FULL"}');
    await send('pi', 1, 1, 3, 6);
    for (const device of ['retrying', 'rebooted', 'level']) await send(device, 1, 1, 2, 3);
    await send('old', 3, 1, 2, 3);
    expect(await missingAt(17)).toBe(1);
    if (engine === 'InfluxDB') await node.cli('device rename old new');
    await restore('file');
    await send('pi', 1, 11);
    await send('retrying', 1, 3, 4);
    await send('rebooted', 2, 3);
    await send('level', 2, 4);
    await send('old', 3, 4);
    // The 10 missing sequence numbers are 2 and 7 to 10 of `pi`, 1 and 2 of `rebooted` (boot 2), and 1 to 3 of `level` (boot 2).
    expect(await missingAt(22)).toBe(10);

    await node.interrupt();
    await store.stop();
    const offline = await lattice('restore', join(folder, 'file'), '--data', join(folder, 'new site'));
    expect(offline).toMatchObject({ code: 0, stderr: expect.stringContaining('the store was not read') });
    expect(offline.stdout).toContain(`lattice serve --data '${folder}/new site'`);
  });
});
