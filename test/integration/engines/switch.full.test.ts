import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { type CrashableVictoria, startCrashableVictoria } from '../../gateway/outputs/victoria/server.ts';
import { ask, PASSWORD, startInfluxd, USERNAME } from '../../store/servers.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice, latticeProcess, type TestMesh } from '../../support/mesh.ts';
import { patiently } from '../../support/patiently.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { command, consoleApi, DEVICES, Readings, upWithEnv } from './site.ts';

const DAY_MS = 86_400_000;
const LOGIN = { LATTICE_STORE_USERNAME: USERNAME, LATTICE_STORE_PASSWORD: PASSWORD };

describeWithPeers(
  'an encrypted node that moves to influxd, then to VictoriaMetrics',
  ['influxd', 'victoria-metrics'],
  () => {
    const readings = new Readings();
    const longAgoMs = (Math.floor(Date.now() / DAY_MS) - 100) * DAY_MS;
    let influxd: Awaited<ReturnType<typeof startInfluxd>>;
    let victoria: CrashableVictoria;
    let node: TestMesh;
    let keys: TestMesh;
    const select = async (q: string) =>
      JSON.parse((await ask(influxd.url, { db: 'lattice', q })).text).results[0].series?.[0].values;
    const year = async () =>
      (await consoleApi(node, `/api/history?device=tank-0&metric=level&points=400&sinceMs=${365 * DAY_MS}`)).points;

    beforeAll(async () => {
      [influxd, victoria] = await Promise.all([
        startInfluxd(),
        startCrashableVictoria('-dedup.minScrapeInterval=0s', '-retentionPeriod=1y'),
      ]);
      [node, keys] = [await TestNode.prepare(), await TestNode.prepare()];
      const keyFile = join(keys.dataDir, 'data.key');
      expect((await lattice('encryption', 'generate-key', keyFile)).code).toBe(0);
      await node.up('--encryption-key-file', keyFile);
      await readings.publish(node, 10);
      await readings.balanced(node);
      // Retry, because the command is refused while the job's scheduled run (once a minute) is in progress.
      await patiently(() => command(node, 'jobs run rollups'));
      // Import one raw reading, and an hourly rollup, which is all that remains of expired readings.
      const file = join(keys.dataDir, 'old.txt');
      const line = `reading,device=tank-0,site=home level_sum=84,level_count=2i ${longAgoMs}000000`;
      const raw = `reading,device=shed,site=home wind=3.5,door_text="open",tq="sync" ${readings.startMs}000000`;
      writeFileSync(file, `# DML\n${raw}\n# CONTEXT-RETENTION-POLICY: 1h\n${line}\n`);
      await command(node, `store import ${file}`);
      await node.interrupt();
    });
    afterAll(async () => {
      await Promise.all([node?.destroy(), keys?.destroy()]);
      await Promise.all([influxd?.stop(), victoria?.stop()]);
    });

    it('reports the missing history until it is copied, and shows no credentials', async () => {
      node.configure({ gateway: { retention: { readingsDays: 3 }, jobs: { retention: '0 0 1 1 *' } } });
      await upWithEnv(node, LOGIN, '--store', influxd.url);
      const { gateways, reader } = node.endpoints;
      expect(node.endpoints).toMatchObject({ store: { driver: 'influx', url: influxd.url }, stores: [] });
      const headers = { authorization: basicAuthHeader(reader?.username ?? '', reader?.password ?? '') };
      const site = await (await fetch(`${gateways[0]?.http}/v1/admin/site`, { headers })).text();
      expect(site).toContain(influxd.url);
      expect(site + JSON.stringify(node.endpoints) + readFileSync(join(node.dataDir, 'engines.json'))).not.toContain(
        PASSWORD,
      );
      await readings.publish(node, 5);
      await readings.balanced(node);
      // Delete the oldest readings, which the gateway resent from its buffer, to simulate a history longer than the buffer holds.
      await select(`DELETE FROM reading WHERE time < ${readings.startMs + 10_000}ms`);
      expect(await command(node, 'status', 1)).toMatch(/is missing 120 readings.*store migrate/);
      // Run the command in a new process, to prove that it loads the encryption key itself. The test's process already has the key.
      const { code, stdout, stderr } = await latticeProcess('store', 'migrate', '--json', '--data', node.dataDir);
      expect(code, stderr).toBe(0);
      expect(JSON.parse(stdout).complete).toBe(true);
      readings.imported = 1;
      await readings.balanced(node);
      expect(await year()).toContainEqual([longAgoMs, 42]);
    });

    it('remembers the store, starts while it is down, and has every reading after it is killed', async () => {
      await readings.publish(node, 5);
      await influxd.kill();
      await node.interrupt();
      await node.up();
      await readings.publish(node, 10);
      expect(await command(node, 'status', 1)).toContain(`Store    unavailable: ${influxd.url}`);
      expect(await command(node, 'doctor', 1)).toContain('FAILED at store');
      await influxd.start();
      await readings.balanced(node);
      await readings.charted(node);
      await patiently(() => command(node, 'doctor'));
      expect(await command(node, 'store check', 1)).toContain('influx_inspect verify');
    });

    it('rolls up and sets the retention on influxd', async () => {
      await expect
        .poll(
          async () => {
            await lattice('jobs', 'run', 'rollups', '--data', node.dataDir);
            return (await select('SELECT sum(level_count) FROM "1m".reading'))?.[0][1];
          },
          { interval: 500 },
        )
        .toBe(readings.rounds * DEVICES);
      expect(await command(node, 'jobs run retention')).toContain('kept for 3 days');
      expect((await select('SHOW RETENTION POLICIES ON lattice'))[0].slice(0, 2)).toEqual(['autogen', '72h0m0s']);
    });

    it('copies raw readings and rollups to VictoriaMetrics once, however often it is asked', async () => {
      await node.interrupt();
      await node.up('--store', victoria.url);
      await expect.poll(() => victoria.values('reading_level')).toHaveLength(readings.rounds * DEVICES);
      expect(await command(node, 'store migrate')).toContain('1 text values were left out');
      await expect.poll(year).toContainEqual([longAgoMs, 42]);
      await expect.poll(() => victoria.values('reading_tq')).toHaveLength(readings.rounds * DEVICES + 1);
      expect(await victoria.values('reading_wind')).toEqual([3.5]);
      const { raw, '1h': hours } = JSON.parse(await command(node, 'store migrate --json')).policies;
      expect([raw.copied, hours.copied]).toEqual([0, 0]);
      expect(raw.present).toBeGreaterThanOrEqual(121);
    });

    it('does not migrate what was deleted or renamed on influxd', async () => {
      await node.interrupt();
      await upWithEnv(node, LOGIN, '--store', influxd.url);
      await command(node, 'data delete --device tank-0 --yes');
      await command(node, 'device rename shed barn --yes');
      await command(node, 'store migrate');
      expect(await select(`SELECT * FROM reading, "1h".reading WHERE device =~ /^(tank-0|shed)$/`)).toBeUndefined();
      expect(await select("SELECT wind FROM reading WHERE device = 'barn'")).toHaveLength(1);
      expect((await select('SELECT sum(readings) FROM deletion'))[0][1]).toBe(readings.rounds);
    });
  },
);
