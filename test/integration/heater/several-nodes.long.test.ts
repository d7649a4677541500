import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { callSite } from '../../../cli/clients/gateway-api.ts';
import { fullStatus } from '../../../cli/commands/status/status.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { nodeRequest } from '../../../server/client.ts';
import { kill } from '../../server/served-node.ts';
import { TestClock } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { WebhookReceiver } from '../../support/webhook.ts';
import { KillableNode } from '../killable-node.ts';
import { automations, cli, Greenhouse, soon } from './greenhouse.ts';

/* The steps of each suite share its nodes, and run in order. The devices know only the second node. */
let [first, second, third] = [] as unknown as [KillableNode, KillableNode, KillableNode];
let house: Greenhouse;

const token = async (): Promise<string> => (await first.json('token create')).token;

async function startTwoNodes(startFirst: 'up' | 'spawn'): Promise<void> {
  [first, second, third] = [await KillableNode.prepare(), await KillableNode.prepare(), await KillableNode.prepare()];
  await first[startFirst]();
  house = new Greenhouse(first);
  await house.start();
  await second.up('--join', await token());
  house.moveTo(second);
}

async function destroy(): Promise<void> {
  house?.stop();
  await Promise.all([first, second, third].map((node) => node?.destroy()));
}

const replicated = () =>
  soon(async () => {
    const { brokers } = await fullStatus(second.dataDir);
    expect(brokers).toMatchObject(Array(3).fill({ replication: { state: 'replicated' } }));
  });

async function switchByHand(): Promise<void> {
  // Only `off` uses the CLI, which without a quorum first waits for the audit log.
  const params = { site: 'home', device: 'heater' };
  const request = (state: 'on' | 'auto') =>
    callSite({ data: second.dataDir }, AUTOMATIONS.switch, { params, body: { state } });
  await request('on');
  await house.expect('ON');
  await cli(second, 'device switch heater off');
  expect(house.power).toBe('OFF');
  await request('auto');
}

describe('a heater on several nodes', () => {
  let clock: TestClock;
  let webhook: WebhookReceiver;

  beforeAll(async () => {
    clock = TestClock.install();
    [webhook] = await Promise.all([WebhookReceiver.start(), startTwoNodes('up')]);
  });
  afterAll(() => Promise.all([destroy(), webhook?.stop()]).finally(() => clock.uninstall()));

  it('is driven openly by a node that missed the removal of its rule, until it learns of it', async () => {
    const alert = ['alert', 'add', 'fault', '--when', 'automation fault', '--webhook', webhook.url];
    await soon(async () => expect(await lattice(...alert, '--data', first.dataDir)).toMatchObject({ code: 0 }));
    await house.heat();
    await second.interrupt();
    expect(await cli(first, 'automation remove heat')).toMatch(/(node|gateway)-2.*offline/);
    await first.interrupt();
    house.reboot('OFF');
    await second.up();
    await house.expect('ON');
    await soon(() => expect(JSON.stringify(webhook.notifications)).toMatch(/unconfirmed/i));
    await soon(async () => expect(await cli(second, 'automation list')).toMatch(/unconfirmed/i));
    await soon(async () => expect(await cli(second, 'status', 1)).toMatch(/unconfirmed/i));
    await first.up();
    await soon(async () => expect([house.power, (await automations(second)).automations]).toEqual(['OFF', []]));
  });

  it('stays on through the clean stop of another node', async () => {
    await third.up('--join', await token());
    await house.heat();
    expect(await first.interrupt()).toBe(0);
    await soon(async () => expect((await automations(second)).actor).toMatch(/gateway-[23]/));
    expect(house.toggles).toEqual([]);
    await first.up();
  });

  it('goes off before the clean stop of the only node that its plug knows', async () => {
    await house.expect('ON');
    await second.interrupt();
    expect(house.power).toBe('OFF');
    await second.up();
    await house.expect('ON');
  });

  it('returns to its drained broker, and goes off before that stops', async () => {
    await cli(second, 'drain broker-2 --wait');
    await soon(() => expect([house.plug.connected, house.sensor.connected]).toEqual([true, false]));
    await switchByHand();
    await house.expect('ON');
    await second.interrupt();
    expect(house.power).toBe('OFF');
    await second.up();
    await cli(second, 'drain broker-2 --undo');
  });

  it('goes off before a load balancer drops the last node', async () => {
    await first.interrupt();
    await first.up('--ack', 'replicated');
    await replicated();
    await third.interrupt();
    await house.heat();
    await first.interrupt();
    const url = `${second.endpoints.nodes?.find(({ name }) => name === 'node-2')?.url}/v1/health`;
    await soon(() =>
      expect(nodeRequest(url, { rejectUnauthorized: false, schema: z.unknown() })).rejects.toThrow('503'),
    );
    await house.expect('OFF', /no node/);
    await Promise.all([first.up(), third.up()]);
    await house.expect('ON');
  });

  it('goes off when all nodes stop at once', async () => {
    await house.expect('ON');
    expect(await Promise.all([first, second, third].map((node) => node.interrupt()))).toEqual([0, 0, 0]);
    expect(house.power).toBe('OFF');
  });
});

describe('a heater on three nodes, of which two are killed', { timeout: 360_000 }, () => {
  beforeAll(async () => {
    await startTwoNodes('spawn');
    await third.spawn('--join', await token());
  });
  afterAll(destroy);

  it('is switched by the last of three with --ack local', async () => {
    await house.openDoor(third);
    await house.heat('--max-run 10s');
    await Promise.all([kill(first), kill(third)]);
    await house.expect('OFF', /maximum run/);
    await house.expectVent('off');
    await switchByHand();
  });

  it('is switched by the last of three with --ack replicated, which acknowledges nothing', async () => {
    await Promise.all([first.spawn('--ack', 'replicated'), third.spawn()]);
    await replicated();
    await house.openDoor();
    await house.heat('--max-run 10s');
    await Promise.all([kill(first), kill(third)]);
    await soon(() => expect(house.sensor.connected).toBe(false));
    const { acknowledged } = house;
    await house.expect('OFF', /maximum run/);
    await house.expectVent('off');
    house.reboot('ON');
    await house.expect('OFF');
    await switchByHand();
    expect(house.acknowledged).toBe(acknowledged);
    await first.up();
    await soon(() => expect(house.acknowledged).toBeGreaterThan(acknowledged));
  });
});
