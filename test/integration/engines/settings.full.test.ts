import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../../cli/clients/gateway-api.ts';
import { versioned } from '../../../core/base/files/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { loadMap, saveMap } from '../../../gateway/pipeline/shards/map-file.ts';
import { startEtcd } from '../../gateway/cluster/coordination/etcd-server.ts';
import { Ensemble } from '../../gateway/cluster/coordination/zookeeper-server.ts';
import { connect, httpLogins, json, kill, type Login, mqttLogin } from '../../server/served-node.ts';
import { eventually } from '../../support/eventually.ts';
import type { TestMesh } from '../../support/mesh.ts';
import { describeWithPeers, ZOOKEEPER_JAR } from '../../support/peers.ts';
import { TasmotaPlug } from '../../support/tasmota-plug.ts';
import { IS_FULL } from '../../support/tier.ts';
import { WebhookReceiver } from '../../support/webhook.ts';
import { KillableNode } from '../killable-node.ts';
import { command } from './site.ts';

const soon = <T>(check: () => T | Promise<T>): Promise<T> => eventually(async () => check(), 60_000, 250);
const TANKS = ['tank-0', 'tank-1', 'tank-2', 'tank-3'];

/** Rejects while the port is closed, at a fraction of the cost of an MQTT client. */
async function probe(port: number): Promise<void> {
  const socket = createConnection(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.destroy();
}

/** A site of two nodes with one setting of each kind. Its tests share the nodes, and run in order. */
class Site {
  first!: KillableNode;
  second!: KillableNode;
  webhook!: WebhookReceiver;
  revoked!: Login;
  rounds = 0;

  async start(how: 'up' | 'spawn', ...options: string[]): Promise<void> {
    [this.first, this.second, this.webhook] = [
      await KillableNode.prepare(),
      await KillableNode.prepare(),
      await WebhookReceiver.start(),
    ];
    const { first } = this;
    const at = { data: first.dataDir };
    await first[how](...options);
    const client = await connect(first, first.endpoints);
    await TasmotaPlug.attach(client, 'plug');
    for (const device of [...TANKS, 'old-name', 'freezer'])
      await client.publishAsync(`mesh/v1/home/${device}/state`, '{"temperature":-20,"level":0}', { qos: 1 });
    await soon(async () => expect(await this.get(first, 1, '/devices')).toContain('freezer'));
    const lines = [
      'device set freezer --location Cellar',
      'device rename old-name new-name',
      'input add plant/{device}/{metric} --format value',
      `alert add thaw --when temperature>0 --location Cellar --webhook ${this.webhook.url}`,
    ];
    await Promise.all([this.revoke('gone'), ...lines.map((line) => command(first, line))]);
    await Promise.all([
      ...TANKS.map((device) =>
        callSite(at, METRIC_SETTINGS.set, { params: { site: 'home', device }, body: { metric: 'level', scale: 0.1 } }),
      ),
      callSite(at, METRIC_SETTINGS.add, {
        params: { site: 'home', device: 'tank-0' },
        body: { metric: 'twice', formula: 'level * 2' },
      }),
      command(first, 'automation add cool --when temperature>0 --location Cellar --switch plug --min-off 0s'),
    ]);
    await client.endAsync();
  }

  async revoke(device: string): Promise<void> {
    this.revoked = await json(this.first, `device add ${device}`);
    await command(this.first, `device remove ${device} --yes`);
  }

  async get({ endpoints }: TestMesh, number: number, path: string): Promise<string> {
    const http = endpoints.gateways.find(({ id }) => id === `gateway-${number}`)?.http;
    return (await gatewayRequest(`${http}${path}`, { account: endpoints })).text();
  }

  /** Starts the second node, and uses its broker from the moment that its port opens. */
  async startSecond(how: 'launch' | 'launchProcess' = 'launch', ...options: string[]): Promise<void> {
    const { first, second } = this;
    const port = second.portBase + first.broker(0).port - first.portBase;
    const early = { broker: () => ({ port }) } as unknown as TestMesh;
    let isUp = false;
    const publish = async (): Promise<void> => {
      await eventually(() => probe(port), 90_000, 5);
      const client = await eventually(() => connect(early, first.endpoints), 90_000, 5);
      const login = mqttLogin(early, this.revoked);
      do {
        await client.publishAsync('plant/fern/level', '50', { qos: 1 });
        await client.publishAsync('mesh/v1/home/old-name/state', '{"level":50}', { qos: 1 });
        for (const tank of TANKS) await client.publishAsync(`mesh/v1/home/${tank}/state`, '{"level":500}', { qos: 1 });
        this.rounds++;
        await delay(systemClock, 100);
      } while (!isUp);
      await client.endAsync();
      expect.soft(await login, 'the CONNACK code of a revoked login').toBe(4);
    };
    await Promise.all([publish(), second[how](...options).finally(() => (isUp = true))]);
    expect(await httpLogins(second, this.revoked)).not.toContain(200);
  }

  async join(): Promise<void> {
    await this.startSecond('launch', '--join', (await json<{ token: string }>(this.first, 'token create')).token);
    await this.expectStored();
    await soon(async () => expect(await this.get(this.second, 2, '/automations')).toContain('cool'));
    await soon(async () => expect(await this.get(this.second, 2, '/alerts')).toContain('thaw'));
  }

  async expectStored(): Promise<void> {
    const query =
      'SELECT count(level), min(level), max(level), sum(twice) FROM reading WHERE level > 0 GROUP BY device';
    const rowOf = (device: string) => [device, this.rounds, 50, 50, device === 'tank-0' ? 100 * this.rounds : null];
    await soon(async () => {
      const series = await queryStore(this.first.endpoints, query);
      const rows = series.map(({ tags, values }) => [tags?.['device'], ...(values?.[0]?.slice(1) ?? [])]);
      expect(rows).toEqual(['fern', 'new-name', ...TANKS].map(rowOf));
    });
  }

  /** Gives the stopped second node the map from before its shards were handed over, as if it had stopped a moment too early. */
  async undoHandover(): Promise<void> {
    const file = join(this.second.dataDir, 'gateway-2', versioned('shards.json'));
    const map = (await loadMap(file))!;
    // If a node has also saved the other's departure, the maps differ already, and the epoch before is not that of the handover.
    const other = (await loadMap(join(this.first.dataDir, 'gateway-1', versioned('shards.json'))))!;
    if (other.epoch !== map.epoch) return;
    const moving = { owner: 'gateway-1', standBy: 'gateway-2', next: 'gateway-2' };
    const shards = map.shards.map((entry) => (entry.owner === 'gateway-2' ? moving : entry));
    if (shards.includes(moving)) await saveMap(file, { ...map, epoch: map.epoch - 1, shards });
  }

  async expectAlertAndSwitch(): Promise<void> {
    const client = await connect(this.second, this.second.endpoints);
    onTestFinished(() => client.endAsync(true));
    const plug = await TasmotaPlug.attach(client, 'plug');
    await soon(async () => {
      await client.publishAsync('mesh/v1/home/freezer/state', '{"temperature":5}', { qos: 1 });
      expect([plug.toggles, this.webhook.states[0]]).toEqual([['ON'], 'firing']);
    });
    await client.publishAsync('mesh/v1/home/freezer/state', '{"temperature":-20}', { qos: 1 });
    await soon(() => expect(this.webhook.states).toContain('resolved'));
    expect(this.webhook.states, JSON.stringify(this.webhook.notifications)).toEqual(['firing', 'resolved']);
  }

  async stop(): Promise<void> {
    await Promise.all([this.first?.destroy(), this.second?.destroy(), this.webhook?.stop()]);
  }
}

describe('settings on Raft', () => {
  const site = new Site();
  afterAll(() => site.stop());

  it('apply from the first message of a joining node', async () => {
    await site.start('spawn');
    await site.join();
  });

  it('apply on a node that was down when they changed [full]', async () => {
    await site.second.interrupt();
    await site.revoke('gone-later');
    await site.startSecond('launchProcess');
    await site.expectStored();
  });

  it('are awaited by a node that has lost them, which says so [full]', async () => {
    await Promise.all([kill(site.first), kill(site.second)]);
    rmSync(join(site.second.dataDir, 'gateway-2', 'state'), { recursive: true });
    await site.startSecond();
    expect(await command(site.second, 'status', 1)).toContain("Waiting for the site's settings");
    expect(await site.get(site.second, 2, '/devices')).toContain('SETTINGS_NOT_LOADED');
    await site.first.up();
    await site.expectStored();
    // Delivery is at least once, so an alert may arrive twice while a node that was on its own rejoins the quorum.
    await soon(async () => {
      await command(site.second, 'device set tank-0 --label Tank');
      for (const number of [1, 2])
        expect(JSON.parse(await site.get(site.second, number, '/status')).alerts.alone).toBeUndefined();
    });
    await site.expectAlertAndSwitch();
  });
});

function engineTests(start: () => Promise<{ option: string; stop(): Promise<void> }>): void {
  it('apply after a join, and after a restart without the engine', async () => {
    const [site, engine] = [new Site(), await start()];
    onTestFinished(() => site.stop().finally(engine.stop));
    await site.start('up', engine.option);
    await site.join();
    await Promise.all([site.first.interrupt(), site.second.interrupt()]);
    await engine.stop();
    await site.undoHandover();
    await Promise.all([site.first.launch(), site.startSecond()]);
    await site.expectStored();
    await site.expectAlertAndSwitch();
    const { agreement, alerts } = JSON.parse(await site.get(site.second, 2, '/status'));
    expect(agreement.members).toContainEqual(expect.objectContaining({ name: 'gateway-1', isUp: true }));
    expect(alerts.alone ?? '').not.toContain('cannot reach');
  });
}

describeWithPeers('settings on etcd [full]', ['etcd'], () =>
  engineTests(async () => {
    const etcd = await startEtcd();
    return { option: `--etcd=${etcd.url}`, stop: () => etcd.stop() };
  }),
);

if (IS_FULL)
  describeWithPeers('settings on ZooKeeper', [ZOOKEEPER_JAR, 'java'], () =>
    engineTests(async () => {
      const ensemble = await Ensemble.start();
      return { option: `--zookeeper=${ensemble.endpoints.join()}`, stop: () => ensemble.stop() };
    }),
  );
