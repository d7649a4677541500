import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { startSite, TestNode } from '../support/in-process/index.ts';

const MINUTE_MS = 60_000;

/** Two sites, of which south is down while north receives four readings. */
async function outage() {
  const site = await startSite({ args: ['--site', 'south'] });
  const [south, north] = [site.node, await TestNode.prepare()];
  site.nodes.push(north);
  const { password } = await south.json('user add bridge --role client --publish mesh/v1/south/#');
  const caFile = join(north.dataDir, 'south-ca.pem');
  writeFileSync(caFile, await south.cli('ca export'));
  const routes = [
    { direction: 'out', filter: '+/state', localPrefix: 'mesh/v1/north/', remotePrefix: 'mesh/v1/south/' },
  ];
  const url = `mqtts://127.0.0.1:${south.portBase}`;
  north.configure({
    broker: { bridges: [{ id: 'south', url, username: 'bridge', password, tls: { caFile }, routes }] },
  });
  await north.up('--site', 'north');
  const publish = (payload: string) => north.cli(`pub mesh/v1/north/cold-room/state ${payload}`);
  const stored = async (node: TestNode, device = 'cold-room') =>
    (await node.cli(`data export --device ${device}`)).split('\n').filter((line) => line.includes('temperature'));
  // Live readings first, so that south has cached how to decode such payloads.
  for (const value of [1, 2, 3]) await publish(`{"temperature":${value}}`);
  await eventually(async () => expect(await stored(south)).toHaveLength(3));
  await south.interrupt();
  const ownTime = `{"temperature":7,"ts":${site.clock.wallMs() + MINUTE_MS}}`;
  for (const payload of ['{"temperature":4}', '{"temperature":5}', '[{"n":"temperature","v":6,"t":-30}]', ownTime]) {
    await publish(payload);
    await site.clock.advance(3 * MINUTE_MS, { stepMs: 1_000 });
  }
  const backlog = (await stored(north)).slice(3);
  expect(backlog).toHaveLength(4);
  return { site, south, north, stored, backlog };
}

it('stores the readings of an outage at the times at which the other site received them', async () => {
  const { site, south, stored, backlog } = await outage();
  await south.up();
  await site.clock.advance(MINUTE_MS, { stepMs: 250 });
  await eventually(async () => expect((await stored(south)).slice(3)).toEqual(backlog));
});

it('stores a backlog under the name that its device got meanwhile, and does not apply an earlier deletion to it [full]', async () => {
  const { south, north, stored, backlog } = await outage();
  await north.interrupt();
  await south.up();
  await south.cli('device rename cold-room fridge');
  await south.cli('data delete --device fridge --yes');
  await north.up();
  const renamed = backlog.map((line) => line.replace('cold-room', 'fridge'));
  await eventually(async () => expect(await stored(south, 'fridge')).toEqual(renamed));
});
