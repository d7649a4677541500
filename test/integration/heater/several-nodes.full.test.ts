import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { callSite } from '../../../cli/clients/gateway-api.ts';
import { fullStatus } from '../../../cli/offline/status/status.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { nodeRequest } from '../../../core/site/local-mesh/node-client.ts';
import { json, kill } from '../../server/served-node.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';
import { patiently } from '../../support/patiently.ts';
import { WebhookReceiver } from '../../support/webhook.ts';
import { automations, cli, Greenhouse, soon } from './greenhouse.ts';

const prepareNode = async (): Promise<TestMesh> => Object.assign(await TestMesh.prepare(), { command: 'serve' });

/* The steps share the nodes, and run in order. The devices know only the second node. */
describe('a heater on several nodes', () => {
  let [first, second, third] = [] as unknown as [TestMesh, TestMesh, TestMesh];
  let house: Greenhouse;
  let webhook: WebhookReceiver;

  const join = async (node: TestMesh): Promise<void> =>
    node.up('--join', (await json<{ token: string }>(first, 'token create')).token);

  async function switchByHand(): Promise<void> {
    // Send `on` and `auto` through the API, and only `off` through the CLI. Without a quorum the CLI is slow, since it first waits for the
    // audit log.
    const params = { site: 'home', device: 'heater' };
    const request = (state: 'on' | 'auto') =>
      callSite({ data: second.dataDir }, AUTOMATIONS.switch, { params, body: { state } });
    await request('on');
    await house.expect('ON');
    await cli(second, 'device switch heater off');
    expect(house.power).toBe('OFF');
    await request('auto');
  }

  beforeAll(async () => {
    [first, second, third] = [await prepareNode(), await prepareNode(), await prepareNode()];
    [webhook] = await Promise.all([WebhookReceiver.start(), first.up()]);
    house = new Greenhouse(first);
    await house.start();
    await join(second);
    house.moveTo(second);
  });

  afterAll(async () => {
    house?.stop();
    await Promise.all([first?.destroy(), second?.destroy(), third?.destroy(), webhook?.stop()]);
  });

  it('is driven openly by a node that missed the removal of its rule, until it learns of it', async () => {
    const alert = ['alert', 'add', 'fault', '--when', 'automation fault', '--webhook', webhook.url];
    await soon(async () => expect(await lattice(...alert, '--data', first.dataDir)).toMatchObject({ code: 0 }));
    await house.heat();
    await kill(second);
    expect(await cli(first, 'automation remove heat')).toMatch(/(node|gateway)-2.*offline/);
    await kill(first);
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
    await join(third);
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

  it('is switched by the last of three with --ack local', async () => {
    await house.openDoor(third);
    await house.heat('--max-run 10s');
    await Promise.all([kill(first), kill(third)]);
    await house.expect('OFF', /maximum run/);
    await house.expectVent('off');
    await switchByHand();
  });

  it('is switched by the last of three with --ack replicated, which acknowledges nothing', async () => {
    await Promise.all([first.up('--ack', 'replicated'), third.up()]);
    await patiently(async () => {
      const { brokers } = await fullStatus(second.dataDir);
      expect(brokers).toMatchObject(Array(3).fill({ replication: { state: 'replicated' } }));
    }, 90_000);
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

  it('goes off before a load balancer drops the last node', async () => {
    await house.heat();
    await kill(first);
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
