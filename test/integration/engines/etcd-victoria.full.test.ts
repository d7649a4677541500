import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type EtcdServer, startEtcd } from '../../gateway/cluster/coordination/etcd-server.ts';
import { type CrashableVictoria, startCrashableVictoria } from '../../gateway/outputs/victoria/server.ts';
import { eventually } from '../../support/eventually.ts';
import { freePorts } from '../../support/free-port.ts';
import { TestNode } from '../../support/in-process/index.ts';
import type { TestMesh } from '../../support/mesh.ts';
import { patiently } from '../../support/patiently.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { command, consoleApi, Readings } from './site.ts';

async function startEtcdCluster(): Promise<EtcdServer[]> {
  const peers = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const cluster = peers.map((url, at) => `m${at}=${url}`).join();
  return Promise.all(
    peers.map((url, at) =>
      startEtcd(() => [
        ...['--name', `m${at}`, '--initial-cluster', cluster, '--election-timeout', '1000'],
        ...['--listen-peer-urls', url, '--initial-advertise-peer-urls', url],
      ]),
    ),
  );
}

describeWithPeers('three nodes on etcd and VictoriaMetrics', ['etcd', 'victoria-metrics'], () => {
  const readings = new Readings();
  let etcd: EtcdServer[] = [];
  let victoria: CrashableVictoria;
  let nodes: TestMesh[] = [];
  let first: TestMesh;
  let second: TestMesh;
  let third: TestMesh;
  let restored: TestMesh;

  beforeAll(async () => {
    // Turn VictoriaMetrics' deduplication off, so that resent readings are stored twice.
    [etcd, victoria] = await Promise.all([startEtcdCluster(), startCrashableVictoria('-dedup.minScrapeInterval=0s')]);
    [first, second, third, restored] = [
      await TestNode.prepare(),
      await TestNode.prepare(),
      await TestNode.prepare(),
      await TestNode.prepare(),
    ];
    nodes = [first, second, third, restored];
    await first.up('--store', victoria.url, '--etcd', etcd.map(({ url }) => url).join());
    for (const node of [second, third])
      await node.up('--join', JSON.parse(await command(first, 'token create --json')).token);
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.destroy()));
    await Promise.all([...etcd, victoria].map((server) => server?.stop()));
  });

  it('gives joining nodes the engines, starts no embedded store, and shares the shards', async () => {
    for (const { endpoints, dataDir } of [first, second, third]) {
      const store = { driver: 'victoriametrics', url: victoria.url };
      expect(endpoints).toMatchObject({ store, stores: [], etcd: etcd.map(({ url }) => url) });
      for (const name of ['store', 'store-2', 'store-3']) expect(existsSync(join(dataDir, name))).toBe(false);
    }
    await readings.publish(first, 10);
    await patiently(async () =>
      expect(await command(second, 'shards show')).toMatch(
        /gateway-1 .*\b2[12]\b.*gateway-2 .*\b2[12]\b.*gateway-3 .*\b2[12]\b/s,
      ),
    );
    // Retry, since the nodes may still be reconfiguring themselves for the changed list of members.
    await patiently(() => command(first, 'kv put plan summer'));
  });

  it('has every reading after an etcd member and the store are killed', async () => {
    await etcd[0]?.kill();
    await readings.publish(second, 20);
    // Wait until the store has acknowledged the readings. It has not flushed them to disk yet.
    await eventually(async () => expect(await victoria.values('reading_level')).toContain(29));
    await readings.publish(first, 10);
    await Promise.all([victoria.crash(), readings.publish(third, 20)]);
    await patiently(() => readings.charted(second), 90_000);
    // `status` and `doctor` fail for a member that has been dead for a minute.
    await etcd[0]?.start();
    await readings.balanced(first);
    expect((await consoleApi(third, '/api/mesh')).overview.store.state).toBe('up');
    expect(await patiently(() => command(second, 'status'))).toContain(
      `Store    720 readings in VictoriaMetrics at ${victoria.url}\n`,
    );
    // Allow eight minutes. On a busy machine, a joining node's first clock synchronization can be inexact. The node corrects the offset by
    // only 30 ms a minute, and `doctor` fails until it has finished.
    const { paths } = JSON.parse(await patiently(() => command(third, 'doctor --json'), 480_000));
    expect(paths).toHaveLength(9);
  }, 660_000);

  it('keeps the KV store, locks and accounts working on the two other members', async () => {
    await etcd[0]?.kill();
    expect(await patiently(() => command(third, 'kv get plan'))).toContain('summer');
    expect(await command(second, 'lock job -- printenv LATTICE_FENCING_TOKEN')).toMatch(/^\d+\n/);
    await command(second, 'user add ada');
    expect(await command(third, 'user list')).toContain('ada');
  });

  it("names the engine's tool for what Lattice does not do", async () => {
    expect(await command(first, `store backup ${first.dataDir}/copy`, 1)).toMatch(/STORE_EXTERNAL.*vmbackup/s);
    expect(await command(first, 'jobs run retention', 1)).toContain('-retentionPeriod');
  });

  it('removes a node, and restores a backup beside the original in etcd', async () => {
    await third.interrupt();
    expect(await command(first, 'node remove node-3')).toContain('Removed node-3');
    const file = join(first.dataDir, 'site.backup');
    expect(await command(second, `backup ${file}`)).toMatch(/It has no readings.*vmbackup/);
    expect(await command(second, `backup --snapshot ${file}s`)).toMatch(/It has no readings.*vmbackup/);
    expect(await command(restored, `restore ${file}s --dry-run`)).toContain('its readings are in VictoriaMetrics');
    await command(first, 'kv put plan winter');
    await Promise.all([first.interrupt(), second.interrupt()]);
    expect(await command(restored, `restore ${file}`)).toContain('its readings are in VictoriaMetrics');
    await restored.up();
    expect(await command(restored, 'kv get plan')).toContain('summer');
    expect(await command(restored, 'audit verify')).toMatch(/Verified \d+ entries/);
    await readings.charted(restored);
  });
});
