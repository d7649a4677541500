import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { IClientOptions, MqttClient } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { repeat, systemClock } from '../../core/base/time/index.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import { nodeRequest } from '../../core/site/local-mesh/node-client.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { connect as connectDevice } from '../../library/index.ts';
import { cli, Greenhouse, soon } from '../integration/heater/greenhouse.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { firstOf, sweep } from '../support/tier.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect, type Login, mqttLogin } from './served-node.ts';

const MIB = 1024 * 1024;
const MONITOR = '127.0.0.2';
const FAULTS = {
  'has 50 MiB free': { start: ({ disk }: TestNode) => disk.fill(50 * MIB), state: 'NO SPACE' },
  'is read-only': { start: ({ disk }: TestNode) => disk.break('EROFS'), state: 'DISK READ-ONLY' },
  'is full': { start: ({ disk }: TestNode) => disk.fill(), state: 'NO SPACE' },
  fails: { start: ({ disk }: TestNode) => disk.break('EIO'), state: 'DISK FAILING' },
};
const NAMES = Object.keys(FAULTS) as (keyof typeof FAULTS)[];

/** An MQTT.js client without timestamps or sequence numbers, which reconnects and resends as that library does. */
class Freezer {
  readonly sent: number[] = [];
  readonly acknowledged: number[] = [];
  readonly name: string;
  connects = 1;
  readonly #qos: 0 | 1 | 2;
  #client!: MqttClient;

  constructor(name: string, qos: 0 | 1 | 2) {
    [this.name, this.#qos] = [name, qos];
  }

  async connect(node: TestNode, login: Login, options: IClientOptions = {}): Promise<this> {
    const client = await connect(node, login, { keepalive: 0, clientId: this.name, ...options });
    Object.assign(client.messageIdProvider, { nextId: 1_000 });
    let isClosed = false;
    const timer = repeat(systemClock, 500, () => {
      if (isClosed) client.reconnect({ incomingStore: client.incomingStore, outgoingStore: client.outgoingStore });
      isClosed = false;
    });
    client.on('connect', () => this.connects++);
    this.#client = client.on('close', () => (isClosed = true));
    onTestFinished(() => {
      timer.cancel();
      client.end(true);
    });
    return this;
  }

  send(temperature: number): void {
    this.sent.push(temperature);
    const topic = `mesh/v1/home/${this.name}/state`;
    this.#client.publish(topic, JSON.stringify({ temperature }), { qos: this.#qos }, (error) => {
      if (!error) this.acknowledged.push(temperature);
    });
  }
}

async function listen(): Promise<WebhookReceiver> {
  const receiver = await WebhookReceiver.start();
  onTestFinished(() => receiver.stop());
  return receiver;
}

async function addAlert(node: TestNode): Promise<(state: string) => string[]> {
  const phone = await listen();
  await node.cli(`alert add thaw --device freezer-* --webhook ${phone.url} --when`, 'temperature > -15');
  return (wanted) => phone.notifications.flatMap(({ state, devices }) => (state === wanted ? devices : [])).sort();
}

async function heatedHouse(node: TestNode): Promise<Greenhouse> {
  const house = new Greenhouse(node);
  onTestFinished(() => house.stop());
  await house.start();
  await house.heat();
  return house;
}

function health(node: TestNode, localAddress: string): Promise<unknown> {
  return nodeRequest(`${node.endpoints.nodes?.[0]?.url}/v1/health`, {
    localAddress,
    rejectUnauthorized: false,
    schema: z.unknown(),
  });
}

async function stored(node: TestNode, device: string, field = 'temperature'): Promise<unknown[]> {
  const [series] = await queryStore(node.endpoints, `SELECT ${field} FROM reading WHERE device = '${device}'`);
  return (series?.values ?? []).map(([, value]) => value);
}

/**
 * Asserts that `status` counts as many stored readings as the store holds. Unless the disk still had free space, first expects and
 * acknowledges a report of lost messages: the QoS 0 readings that the broker could not write to its journal.
 */
async function expectBalanced(node: TestNode, fault: keyof typeof FAULTS): Promise<void> {
  if (fault !== 'has 50 MiB free') {
    await soon(async () => expect(await cli(node, 'status', 1)).toContain('FEED_MESSAGES_LOST'));
    await node.cli('gap ack --all');
  }
  await soon(async () => expect(await cli(node, 'status')).toMatch(/= (\d+) stored.*Store +\1 readings/s));
}

it.each(sweep(NAMES.slice(1, 2), NAMES))(
  'alerts and switches while the disk %s, and repeats nothing afterwards',
  async (fault) => {
    const { node, clock } = await startSite();
    const house = await heatedHouse(node);
    const freezers = [new Freezer('freezer-0', 0), new Freezer('freezer-1', 1), new Freezer('freezer-2', 2)];
    for (const each of freezers) await each.connect(node, await node.json(`device add ${each.name}`));
    const lateLogin = await node.json('device add freezer-3');
    const [upload] = /http:\S+\/in\/[\w.-]+/.exec(await cli(node, 'device add freezer-http --kind http')) ?? [];
    const [probe, silence] = [await listen(), await listen()];
    const report = async (temperature: number): Promise<boolean> => {
      const body = JSON.stringify({ temperature });
      probe.respond = (response) => void response.end(body);
      for (const each of freezers) each.send(temperature);
      return (await fetch(upload as string, { method: 'POST', body })).ok;
    };
    await report(-20);
    await node.cli(`device add freezer-poll --poll ${probe.url} --every 1s`);
    await node.cli(`alert add mute --device bed --for 20s --webhook ${silence.url} --when silent`);
    const notified = await addAlert(node);
    const published: string[] = [];
    const subscriber = await connect(node, node.endpoints, { keepalive: 0 }, (_, payload) =>
      published.push(JSON.parse(String(payload)).state),
    );
    onTestFinished(() => void subscriber.end(true));
    await subscriber.subscribeAsync('lattice/alerts/home/thaw');
    await clock.advance(2_000);

    FAULTS[fault].start(node);
    await clock.advance(12_000);
    const isJournalled = fault === 'has 50 MiB free';
    freezers.push(await new Freezer('freezer-3', 1).connect(node, lateLogin, { clean: false }));
    const all = [...freezers.map(({ name }) => name), 'freezer-http', 'freezer-poll'];
    expect(await report(-19)).toBe(isJournalled);
    await clock.advance(10_000);
    await report(4);
    house.temperature = 30;
    await soon(() => expect(notified('firing')).toEqual(all));
    await house.expect('OFF', /does not hold/);
    house.reboot('OFF');
    house.temperature = 2;
    await house.expect('ON');
    await report(-21);
    await soon(() => expect(notified('resolved')).toEqual(all));
    await soon(() => expect(new Set(published)).toEqual(new Set(['firing', 'resolved'])));
    expect(await cli(node, 'status', 1)).toContain(FAULTS[fault].state);
    if (isJournalled) expect(await health(node, MONITOR)).toEqual({ ok: true });
    else await expect(health(node, MONITOR)).rejects.toThrow('503');
    const reliable = freezers.slice(1);
    if (!isJournalled) expect(reliable.map(({ acknowledged }) => acknowledged)).toEqual([[-20], [-20], []]);
    await clock.advance(70_000, { stepMs: 2_000 });

    node.disk.repair();
    for (const { name, sent, acknowledged } of reliable)
      await soon(async () => expect([acknowledged, await stored(node, name)]).toEqual([sent, sent]));
    await clock.advance(20_000, { stepMs: 1_000 });
    expect([notified('firing'), notified('resolved'), silence.states]).toEqual([all, all, []]);
    expect(house.toggles).toEqual(['OFF', 'ON']);
    await expectBalanced(node, fault);
  },
);

it.each(NAMES)("moves the shards of two nodes' leader while its disk %s [full]", async (fault) => {
  const { node, nodes, clock } = await startSite({ nodes: 2 });
  const freezers = await Promise.all(
    Array.from({ length: 8 }, (_, at) =>
      new Freezer(`freezer-${at}`, 1).connect(nodes[at % 2] as TestNode, node.endpoints),
    ),
  );
  const all = freezers.map(({ name }) => name);
  const notified = await addAlert(node);
  const owned = (): Promise<number[]> =>
    Promise.all(
      nodes.map(async ({ endpoints }) => {
        const response = await gatewayRequest(`${endpoints.gateways[0]?.http}/status`, { account: endpoints });
        return ((await response.json()) as GatewayStatus).shards.length;
      }),
    );
  const report = (temperature: number): void => {
    for (const each of freezers) each.send(temperature);
  };
  await soon(async () => expect(await owned()).not.toContain(0));
  const house = await heatedHouse(nodes[1] as TestNode);
  const silence = await listen();
  await node.cli(`alert add mute --device bed --for 20s --webhook ${silence.url} --when silent`);
  report(-20);
  await clock.advance(3_000);

  FAULTS[fault].start(node);
  report(-19);
  await soon(async () => expect(await owned()).toEqual([0, 64]));
  report(4);
  await soon(() => expect(notified('firing')).toEqual(all));
  await soon(async () => expect(await stored(nodes[1] as TestNode, 'freezer-1')).toEqual([-20, -19, 4]));
  house.temperature = 30;
  await house.expect('OFF', /does not hold/);

  FAULTS[fault].start(nodes[1] as TestNode);
  report(5);
  await clock.advance(30_000, { stepMs: 500 });
  expect(await owned()).toEqual([0, 64]);
  report(-21);
  await soon(() => expect(notified('resolved')).toEqual(all));
  house.temperature = 2;
  await house.expect('ON');
  // While the disks fail, the leader gets no updates of when devices were last seen. Wait long enough that the `--when silent` alert rule
  // would fire if the leader mistook that for a silent device.
  await clock.advance(10_000, { stepMs: 500 });

  for (const { disk } of nodes) disk.repair();
  await clock.advance(35_000, { stepMs: 500 });
  await soon(async () => expect(await owned()).not.toContain(0));
  for (const { name, sent } of freezers) await soon(async () => expect(await stored(node, name)).toEqual(sent));
  await expectBalanced(node, fault);
  expect([notified('firing'), notified('resolved'), house.toggles]).toEqual([all, all, ['OFF', 'ON']]);
  expect(silence.notifications.filter(({ device }) => device === 'bed')).toEqual([]);
});

it.each(firstOf([1, 2]))(
  'switches off before a load balancer drops all of %i nodes with failing disks',
  async (count) => {
    const { node, nodes, clock } = await startSite({ nodes: count });
    const house = await heatedHouse(node);
    for (const { disk } of nodes) disk.break();
    await clock.advance(6_000, { stepMs: 500 });
    for (const each of nodes) await expect(health(each, '127.0.0.1')).rejects.toThrow('503');
    await house.expect('OFF', /no node/);
    nodes.at(-1)?.disk.repair();
    await clock.advance(45_000, { stepMs: 500 });
    expect(house.toggles).toEqual(['OFF', 'ON']);
  },
);

it('stays off between the checks of a slow load balancer, and resumes when they end [full]', async () => {
  const { node, clock } = await startSite();
  const house = await heatedHouse(node);
  node.disk.break();
  await clock.advance(6_000, { stepMs: 500 });
  for (const intervalMs of [90_000, 300_000]) {
    await expect(health(node, '127.0.0.1')).rejects.toThrow('503');
    await clock.advance(intervalMs, { stepMs: 2_000 });
    expect(house.toggles).toEqual(['OFF']);
  }
  await expect(health(node, MONITOR)).rejects.toThrow('503');
  await clock.advance(80_000, { stepMs: 2_000 });
  expect(house.toggles).toEqual(['OFF', 'ON']);
});

it('sends sensors to their other address, and watches those that have none [full]', async () => {
  const { node, nodes, clock } = await startSite({ nodes: 2 });
  const servers = nodes.map((each) => ({ host: '127.0.0.1', port: each.broker(0).port }));
  const waiting = await new Freezer('freezer-0', 1).connect(node, node.endpoints, { servers });
  const idle = await new Freezer('freezer-1', 2).connect(node, node.endpoints, { servers });
  const fixed = await new Freezer('freezer-2', 1).connect(node, node.endpoints, { clean: false });
  const freezers = [waiting, idle, fixed];
  const notified = await addAlert(node);
  for (const each of freezers) each.send(-20);
  await soon(() => expect(freezers.flatMap(({ acknowledged }) => acknowledged)).toHaveLength(3));
  await clock.advance(10_000, { stepMs: 500 });

  node.disk.break();
  waiting.send(-19);
  await soon(() => expect([idle.connects, fixed.connects]).toEqual([2, 2]));
  for (const each of [idle, fixed]) each.send(-19);
  await clock.advance(60_000, { stepMs: 500 });
  for (const each of [idle, waiting]) await soon(() => expect(each.acknowledged).toEqual([-20, -19]));
  fixed.send(4);
  await soon(() => expect(notified('firing')).toEqual([fixed.name]));
  expect(fixed.connects).toBe(2);

  const boot = (clientId: string) =>
    new Freezer('freezer-3', 1).connect(node, node.endpoints, { clean: false, clientId });
  (await boot('boot-1').catch(() => boot('boot-2'))).send(4);
  await soon(() => expect(notified('firing')).toContain('freezer-3'));
});

it('watches a formula and a Lattice device whose window is full, and later stores both as usual', async () => {
  const { node, clock } = await startSite();
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-device-'));
  const { username, password } = await node.json('device add freezer-pi');
  const [url, topic] = [`mqtt://127.0.0.1:${node.broker(0).port}`, 'mesh/v1/home/freezer-pi/state'];
  const device = await connectDevice({ url, topic, username, password, dataDir, time: 'system' });
  onTestFinished(() => device.close().then(() => rmSync(dataDir, { recursive: true })));
  const report = async (base: number): Promise<void> => {
    await device.record({ base });
    await clock.advance(100);
    await device.record({ rise: 1 });
    await clock.advance(6_000, { stepMs: 500 });
  };
  await report(-30);
  await node.cli('metric add freezer-pi temperature --formula', 'base + rise');
  const notified = await addAlert(node);

  node.disk.fill(50 * MIB);
  await clock.advance(12_000, { stepMs: 500 });
  for (const base of [-21, -22, 3]) await report(base);
  await soon(() => expect(notified('firing')).toEqual(['freezer-pi']));
  node.disk.break('EIO');
  await Promise.all(Array.from({ length: 70 }, (_, count) => device.record({ count })));
  await clock.advance(1_000);
  await report(-23);
  await soon(() => expect(notified('resolved')).toEqual(['freezer-pi']));

  node.disk.repair();
  await soon(async () => expect(await stored(node, 'freezer-pi')).toEqual([-20, -20, -21, -21, 4, 4, -22, -22]));
  expect(await stored(node, 'freezer-pi', '"count"')).toHaveLength(70);
});

it('sends the safe state and a message if it starts on a read-only disk, and runs once that is repaired [full]', async () => {
  const { node, clock } = await startSite();
  const house = await heatedHouse(node);
  const phone = await listen();
  await node.cli(`alert add thaw --webhook ${phone.url} --when`, 'temperature > 50');
  const removed = await node.json('device add old --kind tasmota');
  await node.cli('device remove old --yes');
  await clock.advance(2_000);
  await node.interrupt();
  node.disk.break('EROFS');
  house.power = 'ON';

  const started = node.launch();
  await soon(() => expect(house.power).toBe('OFF'));
  await soon(() =>
    expect(phone.notifications.map(({ summary }) => summary)).toEqual([expect.stringMatching(/read-only/)]),
  );
  expect(node.stderr).toMatch(/DISK_FAILED: The disk of node-1 is read-only/);
  expect(await cli(node, 'status', 3)).toMatch(/read-only/);
  house.reboot('ON');
  await soon(() => expect(house.power).toBe('OFF'));
  expect([await mqttLogin(node, removed), await mqttLogin(node, { username: 'heater', password: 'wrong' })]).toEqual([
    4, 4,
  ]);

  node.disk.repair();
  await clock.advance(5_000);
  await started;
  await house.expect('ON');
});
