import { expect, it } from 'vitest';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { TOTALS } from '../../../../core/operations/totals.ts';
import { USES } from '../../../../core/operations/uses.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { addDevices } from '../uses/site.ts';

it('counts silent, offline and unreported devices, but no hub', async () => {
  const { node, clock } = await startSite();
  for (const name of ['hub', 'spare']) await node.cli(`device add ${name}`);
  await addDevices(node, { 'hub.slow': { area: 'Barn' }, quick: { location: 'Shed' }, gone: { location: 'shed' } });
  const params = { site: 'home', device: 'quick' };
  await callGateways(node.endpoints, DEVICES.label, { params, body: { silentAfterMs: 60_000 } });
  const client = await connect(node, node.endpoints);
  await client.publishAsync('mesh/v1/home/gone/availability', 'offline', { qos: 1 });
  await client.endAsync();
  await clock.advance(240_000, { stepMs: 5_000 });
  await eventually(async () =>
    expect(await callGateways(node.endpoints, TOTALS.get, { query: { limit: 2 } })).toMatchObject({
      total: 4,
      online: 1,
      silent: 1,
      offline: 1,
      never: 1,
      locationCount: 3,
      locations: [
        { total: 2, silent: 1, offline: 1 },
        { name: '', never: 1 },
      ],
    }),
  );
  const never = await callGateways(node.endpoints, DEVICES.matching, { query: { state: 'never' } });
  expect(never.devices).toEqual(['spare']);
});

it('follows terms in previews and uses, and counts only alerts about devices', async () => {
  const { node, clock } = await startSite();
  await addDevices(node, { f1: {}, f2: {}, shelf: {} });
  await node.cli('device set f1 --attribute type=freezer --attribute max=-15,5');
  await node.cli('device set f2 --attribute type=freezer --attribute max=12');
  const body = { when: 'temperature > @max', where: ['type=freezer'], forMs: 0 };
  await callGateways(node.endpoints, ALERTS.add, { body: { name: 'warm', ...body } });
  node.disk.freeBytes = 2 ** 32;
  await node.cli('alert add disk --for 0 --when', 'disk > 1%');
  await clock.advance(30_000, { stepMs: 5_000 });
  const usersOf = async (query: object) => (await callGateways(node.endpoints, USES.find, { query })).usedBy;
  expect(await usersOf({ devices: 'shelf' })).toEqual([]);
  expect(await usersOf({ where: ['max=12'] })).toEqual([expect.stringContaining('warm')]);
  expect(await callGateways(node.endpoints, ALERTS.preview, { body })).toMatchObject({ firings: 1, isFiring: true });
  await eventually(async () => {
    const { active } = await callGateways(node.endpoints, ALERTS.view, {});
    expect(active.map(({ rule }) => rule).sort()).toEqual(['disk', 'warm']);
  });
  expect(await callGateways(node.endpoints, TOTALS.alarms, {})).toEqual({ devices: ['f1'] });
});
