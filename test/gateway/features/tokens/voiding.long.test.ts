import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../../cli/clients/mqtt.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';
import { firstOf } from '../../../support/tier.ts';
import { addOperator, admits, atNode, auditEntries, direct, installs, issueAll, opens } from './support.ts';

const ALL = ['join', 'install', 'invitation', 'link', 'hub'];

it("voids a removed user's tokens and opened links and no others, also for a new user of that name and after a restart", async () => {
  const { node } = await startSite();
  const [ada, bob] = [await addOperator(node, 'ada'), await addOperator(node, 'bob')];
  const [unused, opened, others] = [
    await issueAll(node, ada, 'a'),
    await issueAll(node, ada, 'b'),
    await issueAll(node, bob, 'c'),
  ];
  expect(await opens(node, opened.secret)).toBe(true);
  await node.cli('user remove ada --yes');
  await eventually(async () => expect(await opens(node, opened.secret)).toBe(false));
  await addOperator(node, 'ada');
  await node.interrupt();
  await node.up();
  expect(await unused.working()).toEqual([]);
  expect(await opened.working()).toEqual([]);
  expect(await others.working()).toEqual(ALL);
  await node.cli('user passwd bob');
  await eventually(async () => expect(await others.working()).toEqual(['link']));
  await node.cli('user set bob --role staff');
  await node.cli('user set bob --role operator');
  await eventually(async () => expect(await opens(node, others.secret)).toBe(false));
});

it('voids every token at a rotation of the site key, even with a grace period, and in a restored site', async () => {
  const site = await startSite();
  const { node } = site;
  const issued = await issueAll(node, node.endpoints, 'a');
  expect(await opens(node, issued.secret)).toBe(true);
  expect(await node.cli('key rotate --grace 7d')).toContain('board links no longer work');
  expect(await eventually(issued.working)).toEqual([]);
  const [fresh, ofAda] = [
    await issueAll(node, node.endpoints, 'b'),
    await issueAll(node, await addOperator(node, 'ada'), 'c'),
  ];
  await node.cli('user remove ada --yes');
  const [restored, file] = [await TestNode.prepare(), join(node.dataDir, 'site.backup')];
  site.nodes.push(restored);
  await node.cli('backup', file);
  expect(await eventually(fresh.working)).toEqual(ALL);
  await node.interrupt();
  await restored.cli('restore', file);
  await restored.up();
  const links = () => Promise.all([issued, fresh, ofAda].map(({ secret }) => opens(restored, secret)));
  expect(await eventually(links)).toEqual([false, true, false]);
  expect((await restored.json('token list')).tokens).toMatchObject([{ kind: 'link', subject: 'b: Hall' }]);
});

it('does not revive an install line when a lock-out is lifted', async () => {
  const { node } = await startSite();
  const lineFor = async () =>
    (await direct(node, node.endpoints, 'POST /devices/home/shed/install-line', {})).body.line;
  const line = await lineFor();
  await node.cli('device lock-out shed');
  await node.cli('device lock-out shed --undo');
  expect(await installs(node, line)).toBe(false);
  await node.cli('device lock-out shed');
  expect(await installs(node, await lineFor())).toBe(true);
});

it('voids an install line though no quorum existed between a lock-out and its undo, and the gateway restarted', async () => {
  const { node, nodes } = await startSite({ nodes: 2 });
  const { line } = (await direct(node, node.endpoints, 'POST /devices/home/shed/install-line', {})).body;
  const other = nodes[1]!;
  await node.interrupt();
  const client = await connectToBroker(other.endpoints, other.endpoints.brokers.find(({ id }) => id === 'broker-2')!);
  for (const payload of ['{"issuedSince":4000000000}', ''])
    await client.publishAsync('mesh/v1/home/shed/access', payload, { qos: 1, retain: true });
  await client.endAsync();
  await other.interrupt();
  await Promise.all([node.launch(), other.launch()]);
  await eventually(async () => expect((await auditEntries(node)).at(-1)).toMatchObject({ act: 'device.let-in' }));
  expect(await installs(node, line)).toBe(false);
});

it.each(firstOf(['user remove ada --yes', 'key rotate']))(
  'refuses a join at a node that was offline during %s [full]',
  async (command) => {
    const { node, nodes } = await startSite({ nodes: 3 });
    const issuing = nodes[2]!;
    const { token } = await atNode(issuing, await addOperator(node, 'ada', issuing), '/v1/tokens', {
      ttlMs: 3_600_000,
    });
    expect(await admits(issuing, token)).toBe(true);
    await issuing.interrupt();
    await node.cli(command);
    const joining = await TestNode.prepare();
    onTestFinished(() => joining.destroy());
    const started = issuing.up();
    // Joins as soon as the node's API listens, which is before its broker has started.
    await eventually(() => admits(issuing, token));
    await expect(joining.launch('--join', token)).rejects.toThrow('void');
    await started;
  },
);
