import { expect, it } from 'vitest';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';

it('lists devices by attribute, firmware, state and battery', async () => {
  const { node } = await startSite();
  for (const name of ['a', 'b', 'c']) await node.cli(`device add ${name}`);
  await node.cli('device set --where name!=b --attribute type=freezer --yes');
  await node.cli('alert add warm --when', 'temperature > 0');
  const client = await connect(node, node.endpoints);
  const publish = (topic: string, json: object) =>
    client.publishAsync(`mesh/v1/home/${topic}`, JSON.stringify(json), { qos: 1 });
  await publish('b/meta', { name: 'b', software: '1.2.3' });
  await publish('a/state', { temperature: -18, battery: 5 });
  await publish('b/state', { temperature: 4, battery: 40 });
  await client.endAsync();
  const expected = {
    '--where type=freezer': 'ac',
    '--where type=freezer --state online': 'a',
    '--where firmware=1.2.*': 'b',
    '--where type=fridge': '',
    '--state never': 'c',
    '--state alarm': 'b',
    '--battery low': 'a',
    '--battery 50': 'ab',
  };
  for (const [filter, names] of Object.entries(expected))
    await eventually(async () =>
      expect((await node.json(`device list ${filter}`)).map(({ device }) => device).join(''), filter).toBe(names),
    );
  expect(await node.json('device list --state never')).toMatchObject([
    { account: 'registered', attributes: { type: 'freezer' } },
  ]);
});
