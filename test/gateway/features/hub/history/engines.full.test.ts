import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { HOUR_MS } from '../../../../../core/base/time/units.ts';
import { HttpClient } from '../../../../../core/clients/store-client/index.ts';
import { EmbeddedStoreClient } from '../../../../../gateway/outputs/index.ts';
import { startGroup } from '../../../../store/group/stores.ts';
import { startEmbedded, startInfluxd, startVictoriaMetrics, type TestServer } from '../../../../store/servers.ts';
import { describeWithPeers } from '../../../../support/peers.ts';
import { SEED } from '../../../../support/seed.ts';
import { sweep } from '../../../../support/tier.ts';
import { runModel } from './model.ts';
import { Crash, type Engine, pairOf, reading, START_MS } from './pair.ts';

it(`edits each member of a store group, seed ${SEED} [full]`, async () => {
  const [single, { urls, stop }] = await Promise.all([startEmbedded(), startGroup(3)]);
  onTestFinished(async () => void (await Promise.all([single.stop(), stop()])));
  const members = urls.map((url, at) => ({ name: `s${at + 1}`, url }));
  const group = { driver: 'embedded', url: urls[0] as string, group: { members, copies: 2 } } as const;
  const pair = await pairOf({ driver: 'embedded', url: single.url }, group);
  await runModel(pair, SEED, sweep(8, 20));

  // The second member misses a deletion, which is therefore repeated.
  await pair.hub.write([...'uvwxyz'].map((name) => reading(name, START_MS, { t: 1 })));
  await pair.edit({ kind: 'delete', devices: ['*'] });
  const { erase } = EmbeddedStoreClient.prototype;
  const spy = vi.spyOn(EmbeddedStoreClient.prototype, 'erase');
  spy.mockImplementation(function (this: EmbeddedStoreClient, ...given) {
    return this.name.includes(' s2/') ? Promise.reject(new Crash()) : erase.apply(this, given);
  });
  await expect(pair.round().finally(() => spy.mockRestore())).rejects.toThrow(Crash);
  await pair.round();
  for (const { name, url } of members) {
    const member = new EmbeddedStoreClient({ ...pair.hub.config, url }, pair.hub, name);
    expect(await member.query(`SELECT * FROM reading WHERE "site" = 'shop'`).finally(() => member.close())).toEqual([]);
  }
});

for (const [driver, peer, start] of [
  ['influx', 'influxd', startInfluxd],
  ['victoriametrics', 'victoria-metrics', startVictoriaMetrics],
] as const) {
  describeWithPeers(`history with ${driver}`, [peer], () => {
    let servers: [TestServer, TestServer];
    let embedded: Engine;
    let external: Engine;
    beforeAll(async () => {
      servers = await Promise.all([startEmbedded(), start()]);
      embedded = { driver: 'embedded', url: servers[0].url };
      external = { driver, url: servers[1].url };
    });
    afterAll(() => Promise.all(servers.map((server) => server.stop())));

    it(`makes the hub equal the site, seed ${SEED}`, async () => runModel(await pairOf(embedded, external), SEED, 25));

    it('fills a gap from a site on it, and doubles nothing', async () => {
      const pair = await pairOf(external, embedded);
      const points = [0, 1, 2, 3, 4, 5].map((at) => reading('a', START_MS + (at * HOUR_MS) / 2, { t: at + 0.1, h: 5 }));
      await pair.site.write(points);
      await pair.hub.write(points.slice(0, 3));
      pair.nowMs += 3 * HOUR_MS;
      await pair.round();
      await pair.expectAtHub(points);
      expect(pair.plan.differing).toEqual([]);
    });

    it('replaces a corrected value, and tolerates rounding', async () => {
      const pair = await pairOf(embedded, external);
      await pair.hub.write([reading('a', START_MS, { t: 99 })]);
      await pair.site.write(
        Array.from({ length: 500 }, (_, at) => reading('a', START_MS + at, { t: Math.sin(at) * 1_000 })),
      );
      pair.nowMs += HOUR_MS;
      await pair.round();
      expect(await pair.hub.read()).toHaveLength(500);
      expect(pair.plan).toMatchObject({ resent: 500, differing: [] });
    });

    it.each([1, 2, 3, 4, 5])('loses nothing if a deletion of values stops after its change %i', async (changes) => {
      const pair = await pairOf(embedded, external);
      // Only the hub has these readings.
      await pair.hub.write([reading('a', START_MS - 2, { t: 85, h: 1 }), reading('a', START_MS - 1, { t: 4, h: 2 })]);
      await pair.round();
      await pair.edit({ kind: 'delete', devices: ['a'], value: 85 });
      const { send } = HttpClient.prototype;
      let left = changes;
      const spy = vi.spyOn(HttpClient.prototype, 'send').mockImplementation(async function (
        this: HttpClient,
        request,
        signal,
      ) {
        const answer = await send.call(this, request, signal);
        const isChange =
          /write|delete/i.test(`${request.path} ${request.body}`) && !String(request.body).includes('hub_sync');
        if (isChange && --left === 0) throw new Crash();
        return answer;
      });
      onTestFinished(() => spy.mockRestore());
      await expect(pair.round()).rejects.toThrow(Crash);
      await pair.round();
      await pair.expectAtHub([reading('a', START_MS - 2, { h: 1 }), reading('a', START_MS - 1, { t: 4, h: 2 })]);
      expect(await pair.hub.read('shop', 'lattice_staged')).toEqual([]);
    });
  });
}
