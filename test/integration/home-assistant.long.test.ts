import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { readRetained } from '../../core/site/accounts/index.ts';
import { connect, type TestClient } from '../broker/support/harness.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice, run } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';

const CONFIG = 'homeassistant/device/lattice_home_hall/config';
const ODD = "it's {{ 温度 }}";
const FIRST = { Temperature: '21.5', items: '3', mode: 'eco', door: 'ON', 'fan.speed': '2', [ODD]: '7' };
const LATEST = { ...FIRST, Temperature: '22', items: 'unavailable', door: 'unavailable' };
const RENDER = `
import json, sys
from jinja2 import StrictUndefined
from jinja2.sandbox import ImmutableSandboxedEnvironment
env = ImmutableSandboxedEnvironment(undefined=StrictUndefined)
render = lambda text, payload: env.from_string(text).render(value_json=json.loads(payload), this={'state': 'previous'})
print(json.dumps({name: render(*state) if render(*available) != 'offline' else 'unavailable'
                  for name, state, available in json.load(sys.stdin.buffer)}))`;

type Component = { name: string; stat_t: string; val_tpl: string; avty: [{ t: string; val_tpl: string }] };

/** Like Home Assistant, subscribes to state topics only after discovery. `payload` replaces the messages on them. */
async function entities(client: TestClient, payload?: string): Promise<Record<string, string>> {
  const latest = async (topic: string): Promise<string> => {
    if (client.payloads(topic).length === 0) await client.mqtt.subscribeAsync(topic);
    expect(client.payloads(topic), topic).not.toEqual([]);
    return client.payloads(topic).at(-1) as string;
  };
  const jobs = [];
  for (const { name, stat_t, val_tpl, avty } of Object.values<Component>(JSON.parse(await latest(CONFIG)).cmps)) {
    jobs.push([
      name,
      [val_tpl, payload ?? (await latest(stat_t))],
      [avty[0].val_tpl, payload ?? (await latest(avty[0].t))],
    ]);
  }
  const { code, stdout, stderr } = await run('/usr/bin/python3', ['-c', RENDER], JSON.stringify(jobs));
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

const shows = (client: TestClient, expected: object) =>
  eventually(async () => expect(await entities(client)).toEqual(expected), 60_000, 300);

describeWithPeers('Home Assistant', ['/usr/lib/python3/dist-packages/jinja2'], () => {
  let mesh: TestNode;
  const join = ({ username, password } = mesh.endpoints.reader as { username: string; password: string }) =>
    connect(mesh.broker(0).port, { username, password });
  const send = async (reading: object) =>
    (await join(mesh.endpoints)).mqtt.publishAsync('mesh/v1/home/hall/state', JSON.stringify(reading), { qos: 1 });
  beforeAll(async () => {
    mesh = await TestNode.start();
  });
  afterAll(() => mesh?.destroy());

  it('shows the first reading, and keeps the values that a later one omits', async () => {
    await send({ temperature: '21.5', items: 3, mode: 'eco', door: true, fan: { speed: 2 }, [ODD]: 7 });
    const client = await join();
    await shows(client, FIRST);
    await send({ temperature: 22, items: null, door: null });
    await shows(client, LATEST);
    expect(await entities(client, '{}')).toMatchObject({ mode: 'previous', Temperature: '', door: '' });
  });

  it('gets the latest values after its birth message, from a restarted gateway, and stores none again', async () => {
    await mesh.interrupt();
    await mesh.up();
    const client = await join();
    await eventually(
      async () => {
        await client.mqtt.publishAsync('homeassistant/status', 'online');
        expect(await entities(client)).toEqual(LATEST);
        // The first is the retained message from before the restart.
        expect(client.payloads(CONFIG).length).toBeGreaterThan(1);
        expect(JSON.parse(client.payloads(CONFIG).at(-1) as string).cmps).toMatchObject({
          items: { p: 'sensor', stat_cla: 'measurement' },
          door: { p: 'binary_sensor' },
        });
      },
      60_000,
      1_000,
    );
    const { store, username, password } = mesh.endpoints;
    const url = `${store.url}/query?db=lattice&q=${encodeURIComponent('SELECT count(temperature) FROM reading')}`;
    await eventually(async () => {
      const response = await fetch(url, { headers: { authorization: basicAuthHeader(username, password) } });
      expect(await response.json()).toMatchObject({ results: [{ series: [{ values: [[expect.anything(), 2]] }] }] });
    });
  });

  it('learns that a device is online, although only its will is retained', async () => {
    const [{ mqtt: device }, client] = [await join(mesh.endpoints), await join()];
    await device.publishAsync('mesh/v1/home/shed/availability', 'offline', { qos: 1, retain: true });
    await device.publishAsync('mesh/v1/home/shed/availability', 'online', { qos: 1 });
    await device.publishAsync('mesh/v1/home/shed/state', '{"level":1}', { qos: 1 });
    const retained = async (topic: string) => String((await readRetained(client.mqtt, [topic])).get(topic));
    await eventually(async () => {
      const { cmps } = JSON.parse(await retained('homeassistant/device/lattice_home_shed/config'));
      expect(await retained(cmps.level.avty[0].t)).toBe('online');
    });
  });

  it("clears any discovery topic with the documented account, and Lattice's own as a reader", async () => {
    const added = await lattice('user', 'add', 'home-assistant', '--publish', '#', '--json', '--data', mesh.dataDir);
    const [documented, reader, operator] = [
      await join(JSON.parse(added.stdout)),
      await join(),
      await join(mesh.endpoints),
    ];
    const own = 'homeassistant/device/lattice_home_gone/config';
    for (const [{ mqtt }, topic] of [
      [documented, 'homeassistant/light/lamp/config'],
      [reader, own],
    ] as const) {
      await operator.mqtt.publishAsync(topic, '{}', { qos: 1, retain: true });
      await mqtt.publishAsync(topic, '', { qos: 1, retain: true });
      expect((await readRetained(operator.mqtt, [topic])).size).toBe(0);
    }
    reader.mqtt.publish(own, '{}');
    await eventually(() => expect(reader.mqtt.connected).toBe(false));
  });
});
