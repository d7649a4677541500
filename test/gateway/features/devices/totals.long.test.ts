import { expect, it } from 'vitest';
import { callGateways } from '../../../../core/gateway-client/index.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { TOTALS } from '../../../../core/operations/totals.ts';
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
});
