import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Output } from '../../core/clients/gateway-client/index.ts';
import type { SITES } from '../../core/operations/sites.ts';
import { ENTRY, ROOT } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { checkOut } from './check-out.ts';
import { call, cli } from './feature-scenario.ts';
import { RELEASES } from './releases.ts';
import { connectTo } from './scenario.ts';
import { prepareNode, rows } from './serve-scenario.ts';

const COMMIT = Object.values(RELEASES).at(-1)!;

describe.runIf(spawnSync('git', ['cat-file', '-e', COMMIT], { cwd: ROOT }).status === 0)(
  'a link with the latest release',
  () => {
    let folder: string;
    beforeAll(() => {
      folder = mkdtempSync(join(tmpdir(), 'lattice-release-'));
      checkOut(COMMIT, folder);
      execFileSync(process.execPath, [join(folder, 'scripts/build.ts')]);
    }, 200_000);
    afterAll(() => rmSync(folder, { recursive: true }));

    it.each(['site', 'hub'] as const)(
      'carries readings before and after the upgrade of the %s',
      async (end) => {
        const [hub, site] = [await prepareNode(), await prepareNode()];
        onTestFinished(async () => void (await Promise.all([hub.destroy(), site.destroy()])));
        const old = { hub, site }[end];
        old.entry = join(folder, 'dist/lattice.js');
        site.configure({ gateway: { uplink: { intervalMs: 500 } } });
        await Promise.all([hub.up(), site.up()]);
        const { token } = await patiently(() =>
          call<{ token: string }>(hub, 'POST', '/hub/invitations', { name: 'shop' }),
        );
        await patiently(() => call(site, 'POST', '/hub/uplink', { token }));
        const atHub = () => call<Output<typeof SITES.get, 'response'>>(hub, 'GET', '/hub/sites/shop');
        const sent: number[] = [];
        async function expectDelivery(v: number): Promise<void> {
          const { client } = await connectTo(site, {
            username: site.endpoints.username,
            password: site.endpoints.password,
          });
          await client.publishAsync('mesh/v1/home/meter/state', JSON.stringify({ v }), { qos: 1 });
          await client.endAsync();
          sent.push(v);
          await patiently(async () => {
            expect((await rows(hub, "SELECT v FROM reading WHERE site = 'shop'")).map(([, value]) => value)).toEqual(
              sent,
            );
            expect(await call(site, 'GET', '/hub/uplink')).toMatchObject({ state: 'connected' });
          });
        }
        await expectDelivery(1);
        // Let the link run for 10 uplink intervals (5 s), so that a problem is reported if either version refuses part of the other's
        // messages.
        const laterMs = Date.now() + 5_000;
        await patiently(async () => {
          const detail = await atHub();
          expect(detail.site.lastContactMs).toBeGreaterThan(laterMs);
        });
        expect(await call(site, 'GET', '/hub/uplink')).toMatchObject({ state: 'connected' });
        expect(await atHub()).toMatchObject({ site: { health: 'ok' }, problems: [] });
        await Promise.all([hub, site].map((node) => cli(node, 'status')));
        await old.interrupt();
        old.entry = ENTRY;
        await old.up();
        await expectDelivery(2);
      },
      200_000,
    );
  },
);
