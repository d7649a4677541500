import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { loadMap, pointsOf } from '../../core/inputs/modbus/index.ts';
import { stateEncoder } from '../../core/inputs/polling/message.ts';
import { connect } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import { sweep } from '../support/tier.ts';

const HOUR_MS = 3_600_000;
const DAY_START_MS = Date.parse('2027-03-01T00:00:00Z');
let site: TestSite;

beforeAll(async () => {
  site = await TestSite.start({ at: '2027-03-02T06:00:00Z' });
  await cli('price set electricity 0.30 --currency EUR --from 2027-01-01');
  await cli('alert add cells --for 0s --when', 'battery low');
});
afterAll(() => site.destroy());

const cli = (...args: [string, ...string[]]) => site.node.cli(...args);

async function publish(topic: string, ...payloads: (object | string)[]): Promise<void> {
  const client = await connect(site.node, site.node.endpoints);
  for (const each of payloads)
    await client.publishAsync(topic, typeof each === 'string' ? each : JSON.stringify(each), { qos: 1 });
  await client.endAsync();
}

const shows = (device: string, wanted: object) =>
  eventually(async () => expect(await site.node.json(`device show ${device}`)).toMatchObject(wanted));
const asks = (wanted: object[]) =>
  eventually(async () => expect(await site.node.json('metric units')).toMatchObject(wanted));
const bill = (device: string) =>
  cli(`data consumption --device ${device} --every 1d --cost --from 2027-03-01 --to 2027-03-02`);
/** A day at 1,000 W, with a counter that rises by `step` an hour. */
const dayOf = (step: number) =>
  Array.from({ length: 25 }, (_, hour) => ({
    ts: DAY_START_MS + hour * HOUR_MS,
    power: 1_000,
    energy: 500 + hour * step,
  }));

it('asks nothing of Tasmota, Shelly, ESPHome and zigbee2mqtt, even under a rule', async () => {
  await cli('input add tele/refined/SENSOR --rename voltage=mains');
  for (const device of ['kettle', 'refined'])
    await publish(`tele/${device}/SENSOR`, { ENERGY: { Total: 57, Power: 1_000, Current: 80, Voltage: 230 } });
  await cli('input add tele/late/STATE --rename uptime=up');
  await publish('tele/late/STATE', { UptimeSec: 5 });
  await publish('tele/late/SENSOR', { ENERGY: { Total: 57, Power: 1_000 } });
  await shows('late', { metrics: { energy: 57 } });
  await publish('shellies/plug-1/relay/0/power', '1000');
  await publish('shellies/plug-1/relay/0/energy', '6000');
  await publish('shellyplus1pm-a1/status/switch:0', { id: 0, apower: 9, current: 0.1, aenergy: { total: 57_000 } });
  const sensor = { stat_t: 'pzem/sensor/current/state', unit_of_meas: 'A', dev_cla: 'current' };
  await publish('homeassistant/sensor/pzem/current/config', sensor);
  await publish(sensor.stat_t, '83.5');
  await publish('zigbee2mqtt/socket', { power: 9, current: 0.1, energy: 3.2, battery: 12.5, linkquality: 90 });
  for (const device of ['kettle', 'refined', 'plug-1', 'shellyplus1pm-a1', 'pzem', 'socket'])
    await shows(device, { lastSeenMs: expect.any(Number) });
  await site.clock.advance(3_000);
  expect(await site.node.json('metric units')).toEqual([]);
  expect(await cli('device show refined')).toContain('57 kWh');
});

it("reads a codec's battery as a percentage only if it is one, and takes one answer for the model", async () => {
  const codec = 'function Decoder(bytes) { return { battery: (bytes[0] * 256 + bytes[1]) / 100 }; }';
  const file = join(site.node.dataDir, 'probe.js');
  writeFileSync(file, codec);
  await cli('input add application/+/device/+/event/up --codec', file);
  const idOf = (number: number) => String(number).padStart(16, '0');
  const send = (number: number, model: string, ...values: number[]) =>
    publish(
      `application/a/device/${idOf(number)}/event/up`,
      ...values.map((value) => ({
        deviceInfo: { deviceProfileName: model },
        fPort: 1,
        data: Buffer.of(Math.round(value * 100) >> 8, Math.round(value * 100) & 255).toString('base64'),
      })),
    );
  const fires = (...numbers: number[]) =>
    eventually(async () => {
      const { active } = await site.node.json('alert list');
      expect(
        active
          .map(({ device }) => device)
          .filter((name) => name !== 'socket')
          .sort(),
      ).toEqual(numbers.map(idOf));
    });
  await send(1, 'Probe', 3.6);
  await send(2, 'Fence', 12.8, 13);
  await send(3, 'Probe', 3.05);
  await send(4, 'Button', 80, 12.5);
  await fires(4);
  await asks([
    { metric: 'battery', model: 'Fence', devices: 1 },
    { metric: 'battery', model: 'Probe', devices: 2, choices: ['%', 'V', 'mV'] },
  ]);
  expect(await cli(`device show ${idOf(1)}`)).toMatch(/battery +3\.6 +diagnostic/);

  await send(1, 'Probe', 3.05);
  await send(2, 'Fence', 11.5);
  await fires(1, 2, 4);

  await cli(`metric set ${idOf(1)} battery --sent-in V --all --label`, 'Li-ion battery');
  await cli(`metric set ${idOf(2)} battery --sent-in V`);
  await asks([]);
  await site.clock.advance(60_000, { stepMs: 5_000 });
  await send(3, 'Probe', 3.04);
  await fires(1, 2, 3, 4);
  expect(await cli(`device show ${idOf(3)}`)).toMatch(/battery +3\.04 V/);
});

it("bills a rule's energy only once its unit is confirmed, for the past and for later devices too", async () => {
  await cli('input add plugs/{device}');
  for (const device of ['a', 'b']) await publish(`plugs/${device}`, ...dayOf(1_000));
  await asks([
    { metric: 'energy', rule: 'plugs/{device}', devices: 2 },
    { metric: 'power', devices: 2 },
  ]);
  await eventually(async () => expect(await bill('a')).toMatch(/24,?000/));
  expect(await bill('a')).not.toMatch(/kWh|7,?200/);
  expect(await bill('a')).toContain('wrong-unit');

  await cli('metric set a energy --sent-in Wh --all');
  await cli('metric set a power --sent-in W --all');
  await asks([]);
  await publish('plugs/c', ...dayOf(1_000));
  await eventually(async () => expect(await cli('metric list c')).toMatch(/scale 0.001.*unit "W"/s));
  for (const device of ['a', 'b', 'c'])
    await eventually(async () => expect(await bill(device)).toMatch(/kWh.* 24 .*7\.20/s));
  expect(await cli('data export --device b --metric energy')).toContain('24500');
});

it("corrects a rule's confirmation, but not the one of a single device", async () => {
  await cli('input add clamps/{device}');
  for (const device of ['own', 'first', 'second']) await publish(`clamps/${device}`, { current: 5 });
  await asks([{ metric: 'current', devices: 3 }]);
  await cli('metric set own current --sent-in uA');
  await cli('metric set first current --sent-in mA --all');
  await cli('metric set first current --sent-in A --all');
  await shows('own', { settings: { current: { sentIn: 'uA' } } });
  await shows('second', { settings: { current: { sentIn: 'A' } } });
});

it("doubts the manual's units on Lattice's own topics only if the values contradict them", async () => {
  await publish('mesh/v1/home/right/state', ...dayOf(1), { current: 4.3, voltage: 230, power: 1_000 });
  await publish('mesh/v1/home/idle/state', { current: 0.2, voltage: 230, power: 0.1 });
  const ends = dayOf(1_000).filter((_, hour) => hour % 24 === 0);
  await publish('mesh/v1/home/wrong/state', ...ends, { current: 83.5 }, { current: 40, pressure: 101_325, vcc: 1 });
  await asks(['current', 'energy', 'pressure'].map((metric) => ({ device: 'wrong', metric })));
  await eventually(async () => expect(await bill('right')).toContain('7.20'));
  expect(await bill('wrong')).not.toMatch(/kWh|7,?200/);
  expect(await cli('device show wrong')).not.toMatch(/40 A|101325 hPa|24500 kWh/);
  await eventually(async () => expect(await cli('query last(current)')).toMatch(/wrong +40 +\d/));
  await expect(cli('metric set wrong current --sent-in mA --all')).rejects.toThrow('no model and no input rule');
});

it('withdraws a unit that a rule no longer states', async () => {
  await cli('input add loops/{device} --unit current=mA');
  await publish('loops/pump', { current: 12 });
  await eventually(async () => expect(await cli('device show pump')).toContain('0.012 A'));
  await cli('input remove loops/{device}');
  await cli('input add loops/{device}');
  await publish('loops/pump', { current: 12 });
  await shows('pump', { units: { current: '' } });
  await expect(cli('alert add loop --device pump --when', 'current > 15 mA')).rejects.toThrow('is not known');
});

it('follows a numeric id from message to message', async () => {
  const ids = [1, 1, 1, 1, 2];
  await publish('mesh/v1/home/tank/state', ...ids.map((id) => ({ probes: [{ id, level: id * 10 }] })));
  await shows('tank', { metrics: { 'probes.id1.level': 10, 'probes.id2.level': 20 } });
});

it('tells entries of the same type apart by their ids, and reports a list that it cannot split', async () => {
  const [inlet, outlet] = ['inlet', 'outlet'].map((id, at) => ({ id, type: 'temperature', value: 4 + 57 * at }));
  await publish('mesh/v1/home/boiler/state', { probes: [inlet, outlet] }, { probes: [{ ...outlet, value: 62 }] });
  await shows('boiler', { metrics: { 'probes.inlet.value': 4, 'probes.outlet.value': 62 } });
  await publish(
    'loops/pair',
    ['inlet', 'outlet'].map((id) => ({ id, temperature: 4 })),
  );
  await shows('pair', { issues: [{ field: 'id' }] });
});

it("reports a role that a meter's sum got before its export was known", async () => {
  const hours = [0, 12, 24].map((hour) => ({ ts: DAY_START_MS + hour * HOUR_MS, energy: 30 + hour / 6 }));
  await publish('mesh/v1/home/main/state', ...hours);
  await shows('main', { metrics: { energy: 34 } });
  await cli('meter set main:energy consumer');
  await publish('mesh/v1/home/main/state', { energy: 34, energy_import: 11, energy_export: 23 });
  await eventually(async () => expect(await bill('main')).toContain('includes-export'));
  await cli('meter remove main:energy');
});

it.each(sweep(['sdm120'], ['sdm120', 'sdm630']))(
  'bills what the map %s has imported, and not its sum with the export',
  async (map) => {
    const encode = stateEncoder(pointsOf(loadMap(map)));
    const readings = [0, 1, 2, 3, 4].map((step) => {
      const [bought, sold] = [10 + step / 4, 20 + (3 * step) / 4];
      return encode({
        ts: DAY_START_MS + step * 6 * HOUR_MS,
        energy_import: bought,
        energy_export: sold,
        energy: bought + sold,
      });
    });
    await publish(`mesh/v1/home/${map}/state`, ...readings);
    await eventually(async () => expect(await bill(map)).toContain('0.30'));
    expect(await bill(map)).not.toContain('1.20');
    await shows(map, { metrics: { energy: 34 } });
    await expect(cli(`meter set ${map}:energy grid`)).rejects.toThrow('energy_import');
  },
);
