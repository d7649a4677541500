import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { meshAccount, meshDelivery } from '../../core/protocol/index.ts';
import { scratchFolder } from '../core/base/wal/support.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, latticeProcess } from '../support/mesh.ts';
import { DEVICES, EARLY_DEVICE, handWrittenSite, SITES } from './hand-written-scenario.ts';
import { extractData } from './releases.ts';

/** Opens the folders of gateways that ran without consensus, and starts their broker. */
async function upgraded(name: keyof typeof SITES) {
  const folder = await scratchFolder();
  extractData('0.7.0', folder, 'hand-written.tar.gz');
  const site = await handWrittenSite(join(folder, name), SITES[name]);
  onTestFinished(site.stop);
  for (const device of [...DEVICES, EARLY_DEVICE]) for (const v of [1, 2, 3]) site.store.readings.add(`${device} ${v}`);
  site.startBroker(ENTRY);
  const expectAllStored = (last: number, ids = SITES[name]) =>
    eventually(async () => {
      const [total, all] = [last * DEVICES.length + 3, await site.statuses(ids)];
      expect(site.store.readings.size).toBe(total);
      expect(meshDelivery(all)?.counts).toMatchObject({ received: total, stored: total, queued: 0 });
      expect(meshAccount(all).account).toMatchObject({ sent: total, stored: total, missing: 0, lost: 0 });
    });
  const expectListed = (id: string) =>
    eventually(async () => {
      const listed = JSON.stringify(await site.ask(id, '/devices'));
      for (const device of [...DEVICES, EARLY_DEVICE]) expect(listed).toContain(`"${device}"`);
    });
  return { ...site, expectAllStored, expectListed };
}

it('continues on a lone gateway with the same file, which another gateway can join later', async () => {
  const site = await upgraded('lone');
  site.startGateway(ENTRY, 'gateway-1');
  await site.expectAllStored(9);
  await site.expectListed('gateway-1');
  expect((await site.statuses())[0]?.agreement).toMatchObject({ role: 'leader' });

  await site.kill('gateway-1');
  const both = ['gateway-1', 'gateway-2'];
  for (const id of both) site.startGateway(ENTRY, id, ['gateway-1']);
  const changes = [{ change: 'add', name: 'gateway-2', address: site.addressOf('gateway-2'), role: 'voter' }];
  await eventually(() => site.ask('gateway-1', '/v1/coordination/members', { changes }));
  await eventually(async () => expect((await site.statuses(both))[1]?.shards.length).toBeGreaterThan(0));
  await site.publish(10);
  await site.expectAllStored(12, both);
}, 300_000);

it('continues on several gateways once they have `agreement`, with failover', async () => {
  const members = SITES.three;
  const site = await upgraded('three');
  const refused = await latticeProcess('gateway', '--config', site.gatewayFile('gateway-1'));
  expect(refused.code).not.toBe(0);
  expect(refused.stderr).toContain('give each an `agreement` section');

  for (const id of members) site.startGateway(ENTRY, id, members);
  await site.expectAllStored(9);
  for (const id of members) await site.expectListed(id);

  await site.kill('gateway-3');
  await site.publish(10);
  await eventually(() => expect(site.store.readings.size).toBe(12 * DEVICES.length + 3));
}, 300_000);
