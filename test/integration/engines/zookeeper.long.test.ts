import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { openSite } from '../../../cli/clients/site.ts';
import { coordinatorContract } from '../../contract/coordinator.ts';
import { recipesContract } from '../../contract/recipes.ts';
import { rollbackContract } from '../../contract/rollback.ts';
import {
  inspect,
  restorableZooKeeper,
  zooKeeperCluster,
  zooKeeperDriverTests,
} from '../../gateway/cluster/coordination/zookeeper-driver.ts';
import { Ensemble } from '../../gateway/cluster/coordination/zookeeper-server.ts';
import { startSite, TestNode } from '../../support/in-process/index.ts';
import type { TestMesh } from '../../support/mesh.ts';
import { patiently } from '../../support/patiently.ts';
import { describeWithPeers, ZOOKEEPER_JAR } from '../../support/peers.ts';
import { command, passWithEngine, Readings, upWithEnv } from './site.ts';

// The driver's suites are here so that they share the ensemble.
describeWithPeers('with a ZooKeeper ensemble', [ZOOKEEPER_JAR, 'java'], () => {
  let ensemble: Ensemble;
  beforeAll(async () => {
    ensemble = await Ensemble.start();
  });
  afterAll(() => ensemble?.stop());

  coordinatorContract('ZooKeeper', () => zooKeeperCluster(ensemble));
  recipesContract('ZooKeeper [full]', () => zooKeeperCluster(ensemble));
  zooKeeperDriverTests(() => ensemble);
  rollbackContract('ZooKeeper [full]', () => restorableZooKeeper(ensemble));

  it('names a member in `status` once it has been dead for a minute [full]', async () => {
    await ensemble.heal();
    onTestFinished(() => ensemble.heal());
    const site = await startSite({ args: ['--zookeeper', `${ensemble.endpoints.join()}/watched`] });
    const dead = await ensemble.killLeader();
    await passWithEngine(site, 30);
    await patiently(() => command(site.node, 'status'));
    await passWithEngine(site, 100);
    const status = await command(site.node, 'status', 1);
    expect(status.match(/ZooKeeper member \S+/g)).toEqual([`ZooKeeper member ${dead}`]);
  });

  describe('a site [full]', () => {
    const readings = new Readings();
    let first: TestMesh;
    let second: TestMesh;
    let restored: TestMesh;

    beforeAll(async () => {
      [first, second, restored] = [await TestNode.prepare(), await TestNode.prepare(), await TestNode.prepare()];
      const login = { LATTICE_ZOOKEEPER_USERNAME: 'greenhouse', LATTICE_ZOOKEEPER_PASSWORD: 'secret' };
      await upWithEnv(first, login, '--zookeeper', `${ensemble.endpoints.join()}/apps/lattice`);
      await second.up('--join', JSON.parse(await command(first, 'token create --json')).token);
    });
    afterAll(() => Promise.all([first, second, restored].map((node) => node?.destroy())));

    it('gives a joining node the ensemble, and keeps its znodes private', async () => {
      expect(second.endpoints.zookeeper).toEqual(ensemble.endpoints);
      await expect((await inspect(ensemble)).children('/apps/lattice')).rejects.toThrow(/NO_AUTH/);
    });

    it("stores every reading and KV write once while ZooKeeper's leader is killed", async () => {
      const client = openSite({ data: first.dataDir, json: false }).coordinator;
      await readings.publish(first, 5);
      let isLoaded = true;
      let writes = 0;
      const load = Promise.all([
        (async () => {
          while (isLoaded) await client.put('counter', String(++writes), { timeoutMs: 60_000 });
        })(),
        (async () => {
          while (isLoaded && readings.rounds < 150) await readings.publish(second, 1);
        })(),
      ]);
      await expect.poll(() => writes).toBeGreaterThan(10);
      await ensemble.killLeader();
      const atKill = writes;
      await expect.poll(() => writes).toBeGreaterThan(atKill + 10);
      isLoaded = false;
      await load;
      await readings.publish(first, 5);
      expect(await client.get('counter')).toMatchObject({ value: String(writes), version: writes });
      await client.close();
      await patiently(() => readings.charted(second), 90_000);
      await ensemble.heal();
      await readings.balanced(first);
      expect(await patiently(() => command(second, 'status'))).toMatch(
        /Cluster \(zookeeper\) +gateway-\d is the leader/,
      );
    });

    it("restores a backup under a new path, above the original's fencing tokens", async () => {
      await command(first, 'kv put plan summer');
      const token = Number(await command(first, 'lock job -- printenv LATTICE_FENCING_TOKEN'));
      const file = join(first.dataDir, 'site.backup');
      await command(first, `backup ${file}`);
      await command(first, 'kv put plan winter');
      await Promise.all([first.interrupt(), second.interrupt()]);
      await command(restored, `restore ${file}`);
      await restored.up();
      expect(restored.endpoints.zookeeper).toEqual(ensemble.endpoints);
      expect(await command(restored, 'kv get plan')).toContain('summer');
      expect(Number(await command(restored, 'lock job -- printenv LATTICE_FENCING_TOKEN'))).toBeGreaterThan(token);
    });
  });
});
