import { expect, it } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { sweep } from '../support/tier.ts';
import { connect, type Login, scrape } from './served-node.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const settings = { gateway: { state: { docsMax: 1_000 } } };

const cars = (length: number): object[] =>
  Array.from({ length }, (_, id) => ({ type: 'TPMS', model: 'Ford', id, pressure_kPa: 230 }));
const probe = (id: string, temperature_C = -20): object => ({ model: 'Probe', id, temperature_C });

async function hear(node: TestNode, login: Login, events: object[]): Promise<void> {
  const client = await connect(node, login);
  await Promise.all(events.map((each) => client.publishAsync('rtl_433/pi/events', JSON.stringify(each), { qos: 1 })));
  await client.endAsync();
}

async function listed(node: TestNode, prefix: string): Promise<string[]> {
  const all: { device: string }[] = await node.json('device list');
  return all.flatMap(({ device }) => (device.startsWith(prefix) ? device.slice(prefix.length) : []));
}

async function storedCars(node: TestNode): Promise<unknown> {
  return (await queryStore(node.endpoints, 'SELECT count(pressure_kPa) FROM reading'))[0]?.values[0]?.[1];
}

it.each(sweep([1], [1, 3]))(
  'makes room in a registry that cars filled a year ago, on %i nodes [full]',
  async (count) => {
    const { node, nodes, clock } = await startSite({ nodes: count, settings });
    const radio = await node.json('device add radio --kind rtl_433');
    const kept = ['away', 'calibrated', 'formula', 'labelled', 'leak', 'located', 'pattern', 'ruled', 'steady', 'warm'];
    await node.cli('alert add thaw --device radio.* --when', 'temperature > 0');
    await hear(
      node,
      radio,
      [...kept, 'stranger', 'old'].map((id) =>
        id === 'leak' ? { model: 'Probe', id, leak_detected: 0 } : probe(id, id === 'warm' ? 5 : -20),
      ),
    );
    await eventually(async () => expect(await listed(node, 'radio.Probe.')).toHaveLength(kept.length + 2));
    await clock.advance(3_000);
    await eventually(() => node.cli('metric set radio.Probe.calibrated temperature --offset 1'));
    await node.cli('metric add house twice --formula temperature@radio.Probe.formula*2');
    await node.cli('device set radio.Probe.labelled --label Freezer');
    await node.cli('device set radio.Probe.located --location Cellar');
    await node.cli('device rename radio.Probe.old radio.Probe.with-name --yes');
    await node.cli('device set radio.Probe.away --away');
    await node.cli('alert add wet --when', 'leak_detected > 0');
    await node.cli('alert add one --device radio.Probe.ruled --when', 'humidity > 90');
    await node.cli('alert add some --device radio.Probe.pat* --when', 'humidity > 90');
    await clock.advance(2 * HOUR_MS, { stepMs: HOUR_MS });
    await hear(node, radio, [probe('steady'), ...cars(1_000), probe('early')]);
    await eventually(async () => {
      const { code, stdout } = await lattice('status', '--data', node.dataDir);
      expect([code, stdout]).toEqual([1, expect.stringContaining('radio.Probe.early is not listed')]);
    });
    const before = (await listed(node, 'radio.')).length;

    await Promise.all(nodes.map((each) => each.interrupt()));
    await clock.advance(YEAR_MS, { stepMs: YEAR_MS });
    await Promise.all(nodes.map((each) => each.up()));
    await clock.advance(15_000);
    await hear(node, radio, [probe('young')]);
    for (const each of nodes)
      await eventually(async () => expect(await listed(each, 'radio.Probe.')).toEqual([...kept, 'with-name', 'young']));
    const evicted = before + 1 - (await listed(node, 'radio.')).length;
    expect(evicted).toBeGreaterThan(200);
    expect(evicted).toBeLessThan(300);
    const { stdout } = await lattice('status', '--data', node.dataDir);
    expect(stdout).toContain(`evicted briefly seen devices: ${evicted};`);
    expect(stdout).not.toContain('DEVICE_REFUSED');
    const metrics = await Promise.all(nodes.map((_, at) => scrape(node, node.endpoints.gateways[at]?.http)));
    expect(metrics.join('')).toMatch(new RegExp(`^lattice_devices_evicted_total\\S* ${evicted}$`, 'm'));
    expect(await storedCars(node)).toBe(1_000);

    await hear(node, radio, [probe('stranger')]);
    await eventually(async () => expect(await listed(node, 'radio.Probe.')).toContain('stranger'));
  },
);

it("evicts a shared account's devices of any firmware", async () => {
  const { node, clock } = await startSite({ settings });
  const client = await connect(node, await node.json('user add hub --publish #'));
  const send = (topic: string) => client.publishAsync(topic, '{"temperature":4}', { qos: 1 });
  const sendOwn = (device: string) => send(`mesh/v1/${node.endpoints.site}/${device}/state`);
  await Promise.all([send('tele/trial/SENSOR'), sendOwn('own-trial'), sendOwn('own-freezer')]);
  await eventually(async () => expect(await listed(node, '')).toEqual(['hub.trial', 'own-freezer', 'own-trial']));
  await node.cli('device set own-freezer --label Freezer');
  await clock.advance(3_000);
  await Promise.all(Array.from({ length: 900 }, (_, at) => sendOwn(`tag${at}`)));
  await client.endAsync();
  await eventually(async () => expect(await listed(node, 'tag')).toHaveLength(900));
  await clock.advance(3_000);
  await node.interrupt();
  await clock.advance(2 * YEAR_MS, { stepMs: YEAR_MS });
  await node.up();
  await clock.advance(15_000);
  await eventually(async () => {
    const all = await listed(node, '');
    expect(all.filter((device) => !device.startsWith('tag'))).toEqual(['own-freezer']);
    expect(all.length).toBeLessThanOrEqual(750);
  });
});

it('removes many devices in batches, revokes those with a login, and keeps the readings', async () => {
  const { node } = await startSite();
  const [radio, spare] = [await node.json('device add radio --kind rtl_433'), await node.json('device add spare-TPMS')];
  await hear(node, radio, [...cars(2_000), probe('own')]);
  await eventually(async () => expect(await storedCars(node)).toBe(2_000));
  const { devices } = await node.json('device remove *TPMS* --yes');
  expect(devices).toHaveLength(2_001);
  await eventually(async () => expect(await listed(node, '')).toEqual(['radio', 'radio.Probe.own']));
  await expect(connect(node, spare)).rejects.toThrow('refused');
  const audit = await node.cli('audit list --json');
  expect(audit.match(/"device\.remove"/g)).toHaveLength(2);
  expect(audit.match(/radio\.TPMS/g)).toHaveLength(2_000);
  expect(await storedCars(node)).toBe(2_000);
});
