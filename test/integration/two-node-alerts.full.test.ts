import type { MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { connect, json, kill } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { KillableNode } from './killable-node.ts';

const FAN = ['automation', 'add', 'fan', '--when', 'humidity > 30', '--device', 'greenhouse', '--switch', 'plug-fan'];
const soon = <T>(check: () => T | Promise<T>): Promise<T> => eventually(async () => check(), 90_000, 250);

/* The steps share the nodes, and run in order. */
describe('two nodes whose leader dies', () => {
  const nodes: TestMesh[] = [];
  let [leader, survivor] = [] as unknown as [KillableNode, TestNode];
  let [webhook, monitor] = [] as unknown as [WebhookReceiver, WebhookReceiver];
  let freezer: MqttClient;
  let devices: MqttClient;
  let plug: TasmotaPlug;
  let temperature = -20;
  let reporting: NodeJS.Timeout;

  async function cli(node: TestMesh, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await lattice(...args, '--data', node.dataDir);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  async function get({ endpoints }: TestMesh, gateway: string, path: string): Promise<string> {
    const http = endpoints.gateways.find(({ id }) => id === gateway)?.http;
    return (await gatewayRequest(`${http}${path}`, { account: endpoints })).text();
  }

  /** The notified states of a rule. A notification may be repeated, under the same id. */
  function states(rule: string): string[] {
    const distinct = new Map(webhook.notifications.map((each) => [each.id, each]));
    return [...distinct.values()].filter((each) => each.rule === rule && !each.isPast).map(({ state }) => state);
  }

  beforeAll(async () => {
    [webhook, monitor] = await Promise.all([WebhookReceiver.start(), WebhookReceiver.start()]);
    [leader, survivor] = [await KillableNode.prepare(), await TestNode.prepare()];
    nodes.push(leader, survivor);
    await leader.spawn();
    const login = await json(leader, 'device add freezer');
    await cli(leader, 'alert', 'add', 'thaw', '--when', 'temperature > -15', '--webhook', webhook.url);
    await cli(leader, 'alert', 'heartbeat', 'set', monitor.url, '--every', '1s');
    await survivor.up('--join', JSON.parse(await cli(leader, 'token', 'create', '--json')).token);
    freezer = await soon(() => connect(survivor, login, { reconnectPeriod: 250 }));
    reporting = setInterval(() => freezer.publish('mesh/v1/home/freezer/state', JSON.stringify({ temperature })), 500);
    await soon(async () => expect(await get(survivor, 'gateway-2', '/alerts')).toContain('thaw'));
    await soon(() => expect(monitor.requests).not.toEqual([]));
  });

  afterAll(async () => {
    clearInterval(reporting);
    await Promise.all([freezer?.endAsync(true), devices?.endAsync(true)]);
    await Promise.all([...nodes.map((node) => node.destroy()), webhook?.stop(), monitor?.stop()]);
  });

  it('switch a plug on a reading', async () => {
    devices = await connect(survivor, survivor.endpoints, { reconnectPeriod: 250 });
    plug = await TasmotaPlug.attach(devices, 'plug-fan');
    await soon(() => cli(leader, ...FAN));
    await soon(async () => {
      await devices.publishAsync('mesh/v1/home/greenhouse/state', '{"humidity":35}');
      expect(plug.toggles).toEqual(['ON']);
    });
    await soon(async () => expect(await get(survivor, 'gateway-2', '/automations')).toContain('"state":"on"'));
  });

  it('notify a thawing freezer, and keep up the heartbeat', async () => {
    await kill(leader);
    temperature = -3;
    await soon(() => expect(states('thaw')).toEqual(['firing']));
    expect(await cli(survivor, 'alert', 'list')).toMatch(/1 FIRING.*lost their quorum/s);
    const calls = monitor.requests.length;
    await soon(() => expect(monitor.requests.length).toBeGreaterThan(calls));
  });

  it('hand the plug to the survivor, which can switch it without a quorum', async () => {
    await soon(async () => expect(await get(survivor, 'gateway-2', '/automations')).toContain('"actor":"gateway-2"'));
    expect(plug.toggles).toEqual(['ON']);
    await devices.publishAsync('mesh/v1/home/greenhouse/state', '{"humidity":20}');
    await soon(() => expect(plug.toggles).toEqual(['ON', 'OFF']));
    await devices.publishAsync('mesh/v1/home/greenhouse/state', '{"humidity":35}');
    await soon(() => expect(plug.toggles).toEqual(['ON', 'OFF', 'ON']));
  });

  it('send the recovery and have one history when the leader is back', async () => {
    await leader.up();
    await soon(async () => expect(await get(leader, 'gateway-1', '/alerts/history?rule=thaw')).toContain('firing'));
    temperature = -20;
    await soon(() => expect(states('thaw').at(-1)).toBe('resolved'));
    const history = (): Promise<string> => get(survivor, 'gateway-2', '/alerts/history');
    await soon(async () => expect(await history()).toMatch(/resolved.*firing/));
    expect(await history()).not.toContain('The site was down');
  });

  it('switch the plug off when its sensor is dead, and not on again for an hour of backfill', async () => {
    expect(plug.toggles).toEqual(['ON', 'OFF', 'ON']);
    await soon(() => cli(leader, ...FAN, '--stale', '5s', '--replace'));
    await soon(() => expect(plug.toggles.at(-1)).toBe('OFF'));
    const nowS = Date.now() / 1_000;
    const pack = Array.from({ length: 61 }, (_, minute) => ({
      n: 'humidity',
      v: 41,
      t: nowS - 3_600 + 60 * minute,
    }));
    await devices.publishAsync('mesh/v1/home/greenhouse/backfill', JSON.stringify(pack), { qos: 1 });
    await soon(async () => {
      const [series] = await queryStore(survivor.endpoints, 'SELECT humidity FROM reading WHERE humidity = 41');
      expect(series?.values).toHaveLength(pack.length);
    });
    expect(await cli(leader, 'automation', 'list')).toMatch(/fan +plug-fan:relay +off +off +no fresh reading/);
    expect(plug.toggles).toEqual(['ON', 'OFF', 'ON', 'OFF']);
  });
});
