import { connectAsync, type MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { type AlertsView, type GatewayStatus, meshTopic, shardOf } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { whileDown } from '../support/mesh-faults.ts';
import { patiently } from '../support/patiently.ts';
import { WebhookReceiver } from '../support/webhook.ts';

describe('alerts in a mesh', () => {
  let mesh: TestMesh;
  let webhook: WebhookReceiver;
  let client: MqttClient;
  const published: string[] = [];
  const cli = (...args: string[]): ReturnType<typeof lattice> => lattice(...args, '--data', mesh.dataDir);
  const get = async <T>(http: string, path: string): Promise<T> =>
    (await gatewayRequest(`${http}${path}`, { account: mesh.endpoints })).json() as T;
  const report = (temperature: number): Promise<unknown> =>
    client.publishAsync(meshTopic('home', 'freezer', 'state'), JSON.stringify({ temperature }), { qos: 1 });

  beforeAll(async () => {
    webhook = await WebhookReceiver.start();
    mesh = await TestMesh.start('--no-demo', '--brokers', '1', '--gateways', '3');
    const { username, password } = mesh.endpoints;
    client = await connectAsync(`mqtt://127.0.0.1:${mesh.broker(0).port}`, { username, password });
    client.on('message', (topic, payload) => published.push(`${topic} ${JSON.parse(String(payload)).state}`));
    await client.subscribeAsync('lattice/alerts/#', { qos: 1 });
  });

  afterAll(async () => {
    await client?.endAsync(true);
    await mesh?.destroy();
    await webhook?.stop();
  });

  it('fires and recovers once when the owning gateway is killed during --for', async () => {
    const rule = ['freezer', '--when', 'temperature > -15', '--for', '8s', '--webhook', webhook.url];
    expect(await cli('alert', 'add', ...rule)).toMatchObject({ code: 0, stdout: expect.stringContaining('Warning') });
    const { gateways } = mesh.endpoints;
    const owner = await eventually(async () => {
      const all = await Promise.all(gateways.map(({ http }) => get<GatewayStatus>(http, '/status')));
      const owners = all.filter(({ shards }) => shards.includes(shardOf('home', 'freezer')));
      expect(owners).toHaveLength(1);
      return owners[0]!.id;
    }, 60_000);
    const { http } = gateways.find(({ id }) => id !== owner)!;
    const active = async (): Promise<AlertsView['active']> => (await get<AlertsView>(http, '/alerts')).active;

    // Publish only one reading above the threshold, so that after the failover the alert must fire from its replicated state.
    await report(-10);
    await expect.poll(active).toHaveLength(1);
    const [pending] = await active();
    await whileDown(mesh, [owner], async () => {
      await expect.poll(() => webhook.states).toEqual(['firing']);
      expect(webhook.notifications[0]).toMatchObject({ device: 'freezer', value: -10, sinceMs: pending?.sinceMs });
      await report(-9);
    });
    await report(-20);
    await expect.poll(() => webhook.states).toEqual(['firing', 'resolved']);
    await expect.poll(async () => (await get<AlertsView>(http, '/alerts')).deliveries.queued).toBe(0);

    expect(webhook.requests.map(({ headers }) => headers['idempotency-key'])).toEqual(
      webhook.notifications.map(({ id }) => id),
    );
    await expect
      .poll(() => published)
      .toEqual(['firing', 'resolved'].map((state) => `lattice/alerts/home/freezer ${state}`));
    const stored = async (): Promise<unknown> => {
      const [series] = await queryStore(mesh.endpoints, 'SELECT active, value, state, rule, device FROM alert');
      return series?.values.map((row) => row.slice(1));
    };
    await expect.poll(stored).toEqual([
      [1, -10, 'firing', 'freezer', 'freezer'],
      [0, -20, 'resolved', 'freezer', 'freezer'],
    ]);
    expect((await cli('alert', 'history')).stdout).toMatch(
      /resolved +freezer: Temperature is back at -20 °C\n.*firing/,
    );
    expect(webhook.states).toEqual(['firing', 'resolved']);
  });

  it('notifies of frost whatever the firmware calls the temperature', async () => {
    const publish = (topic: string, payload: object): Promise<unknown> =>
      client.publishAsync(topic, JSON.stringify(payload), { qos: 1 });
    const probes = (first: number, second: number): object => ({
      'DS18B20-1': { Id: '01144A0CB2AA', Temperature: first },
      'DS18B20-2': { Id: '01144A0CB2BB', Temperature: second },
      ESP32: { Temperature: -5 },
      TempUnit: 'C',
    });
    const send = (value: number): Promise<unknown> =>
      Promise.all([
        publish(meshTopic('home', 'cold', 'state'), { air: { temperature: value } }),
        publish('tele/barn/SENSOR', probes(8, value)),
        publish('zigbee2mqtt/porch', { temperature: value, device_temperature: -5, linkquality: 90 }),
      ]);
    const summaries = (): string[] =>
      webhook.notifications.flatMap(({ rule, summary }) => (rule === 'frost' ? summary : [])).sort();
    await send(8);
    expect(
      (
        await cli(
          'alert',
          'add',
          'frost',
          '--when',
          'temperature < 2',
          '--exclude',
          'freezer',
          '--webhook',
          webhook.url,
        )
      ).code,
    ).toBe(0);
    await patiently(async () =>
      expect((await cli('alert', 'list')).stdout).toContain(
        'frost: The rule does not watch barn (DS18B20-1.temperature, DS18B20-2.temperature), cold (air.temperature).',
      ),
    );
    expect((await cli('device', 'set', 'cold', '--label', 'Cold room', '--location', 'Barn')).code).toBe(0);
    expect((await cli('alert', 'edit', 'frost', '--when', 'any temperature < 2')).stdout).not.toContain('Warning');
    // Repeats the readings, since their owners may learn of the change after the gateway that made it.
    await expect
      .poll(() => send(-3).then(summaries))
      .toEqual([
        'Cold room (Barn): Air temperature is -3 °C, below 2 °C',
        'barn: DS18B20-2 temperature is -3 °C, below 2 °C',
        'porch: Temperature is -3 °C, below 2 °C',
      ]);
    await send(8);
    await expect.poll(() => summaries().filter((summary) => summary.endsWith('is back at 8 °C'))).toHaveLength(3);
  });

  it('escalates once when the leader is killed, but not an alert that staff have acknowledged', async () => {
    const owner = await WebhookReceiver.start();
    onTestFinished(() => owner.stop());
    const account = { username: 'sam', password: 'a-long-enough-password' };
    for (const line of [
      `user add sam --role staff --device tank-1 --password ${account.password}`,
      `alert contact add owner --webhook ${owner.url}`,
      'alert add tanks --when level>9 --escalate 1h:owner',
    ])
      expect(await cli(...line.split(' '))).toMatchObject({ code: 0 });
    const { gateways } = mesh.endpoints;
    const { leader } = await get<{ leader: string }>(gateways[0]!.http, '/v1/coordination/status');
    const { http } = gateways.find(({ id }) => id !== leader)!;
    const send = (device: string, level: number) =>
      client.publishAsync(meshTopic('home', device, 'state'), JSON.stringify({ level }), { qos: 1 });
    const fire = (name: string) =>
      eventually(async () => {
        await send(name, 10);
        expect((await get<AlertsView>(http, '/alerts')).active.map(({ device }) => device)).toContain(name);
      });
    const ack = async (device: string) =>
      (await gatewayRequest(`${http}/alerts/rules/tanks/ack`, { account, method: 'POST', body: { device } })).status;
    await fire('tank-1');
    await expect.poll(() => ack('tank-1')).toBe(200);
    expect((await cli('alert', 'edit', 'tanks', '--escalate', '10s:owner')).code).toBe(0);
    await fire('tank-2');
    expect(await ack('tank-2')).toBe(404);
    await whileDown(mesh, [leader], () => expect.poll(() => owner.states, { timeout: 90_000 }).toEqual(['firing']));
    for (const device of ['tank-1', 'tank-2']) await send(device, 0);
    // A contact gets its notifications in order, so a second escalation would precede the recovery.
    await expect.poll(() => owner.states).toContain('resolved');
    expect(owner.notifications).toMatchObject([
      { device: 'tank-2', escalatedTo: ['owner'] },
      { device: 'tank-2', state: 'resolved' },
    ]);
    expect((await cli('alert', 'history', 'tanks')).stdout).toMatch(/escalated to owner.*tank-1: acknowledged by sam/s);
    for (const each of gateways) await eventually(() => get(each.http, '/alerts'), 60_000);
  });

  it('lets a reader see rules, but not their secrets, and change nothing', async () => {
    const account = { username: 'ada', password: 'a-long-enough-password' };
    expect((await cli('user', 'add', 'ada', '--role', 'reader', '--password', account.password)).code).toBe(0);
    const ask = (path: string, method: 'GET' | 'POST' | 'DELETE' = 'GET'): Promise<Response> =>
      gatewayRequest(`${mesh.endpoints.gateways[0]?.http}${path}`, { account, method });
    await expect.poll(async () => (await ask('/alerts')).status).toBe(200);
    for (const path of ['/alerts', '/v1/coordination/range?prefix=lattice/', '/v1/coordination/ledger']) {
      const text = await (await ask(path)).text();
      expect(text).toContain('temperature > -15');
      expect(text).not.toContain('s3cr3t');
    }
    for (const path of ['', '/freezer', '/freezer/silence', '/freezer/ack', '/freezer/test'])
      expect((await ask(`/alerts/rules${path}`, 'POST')).status).toBe(403);
    expect((await ask('/alerts/rules/freezer', 'DELETE')).status).toBe(403);
  });
});
