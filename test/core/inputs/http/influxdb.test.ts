import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isReserved } from '../../../../broker/mqtt/auth/acl.ts';
import { readInfluxWrite } from '../../../../core/inputs/http/influxdb.ts';
import { cases } from '../../../support/tier.ts';
import { decoder, NOW_MS, summary } from '../support.ts';

const read = (lines: string, query = '') =>
  readInfluxWrite({ site: 'home', device: 'flows', query, body: Buffer.from(lines), receivedMs: NOW_MS, memory: {} });
const stored = (lines: string, decode = decoder(), query = '') =>
  summary(read(lines, query).messages.flatMap(({ topic, payload }) => decode(topic, payload)));

test.each([
  ['climate,room=hall,sensor=dht22 humidity=40i', 'hall.dht22', { humidity: 40 }],
  ['mqtt_consumer,host=pi,topic=zigbee2mqtt/hall humidity=40', 'hall', { humidity: 40 }],
  ['tank level=40u', 'tank', { level: 40 }],
  ['barn/north/temperature value="4.5"', 'barn.north', { temperature: 4.5 }],
  ['reading temperature=4,password="x"', 'flows', { temperature: 4 }],
  ['reading,device=hall,site=other temperature=4', 'hall', { temperature: 4 }],
  ['air,device=hall temperature_F=41', 'hall', { temperature: 5 }],
  ['°F,domain=sensor,entity_id=porch_temperature icon_str="x",temperature=9,value=41', 'porch', { temperature: 5 }],
  [
    'state,domain=sensor,entity_id=porch_temperature unit_of_measurement_str="°F",value=41',
    'porch',
    { temperature: 5 },
  ],
  ['hvac,unit=north temperature=21', 'north', { temperature: 21 }],
  ['hvac,unit=A temperature=21', 'A', { temperature: 21 }],
  ['hvac,unit=1 level=21', '1', { level: 21 }],
  ['hvac,device=a,unit=north temperature=21', 'a', { temperature: 21 }],
  ['hvac,unit=F temperature=41,humidity=40', 'hvac', { temperature: 5, humidity: 40 }],
  ['%,domain=sensor,entity_id=a_battery_level value=5', 'a_battery_level', { battery: 5 }],
  ['%,domain=sensor,entity_id=akku value=5,device_class_str="battery"', 'akku', { battery: 5 }],
  ['x,domain=binary_sensor,entity_id=a_battery_low value=1', 'a_battery_low', { battery_low: 1 }],
  ['x,domain=binary_sensor,entity_id=a_battery state="off",value=0', 'a', { battery_low: 0, state: false }],
  ['x,domain=binary_sensor,entity_id=on_battery value=1,device_class_str="power"', 'on', { value: 1 }],
  [
    'x,domain=sensor,entity_id=a_battery_state state="low",device_class_str="enum"',
    'a_battery_state',
    { battery_state: 'low' },
  ],
  ['V,domain=sensor,entity_id=a_battery_voltage value=2.2', 'a_battery', { battery_voltage: 2.2 }],
  ['W,domain=sensor,entity_id=house_battery value=5', 'house_battery', { power: 5 }],
  ['Nexus-TH,id=90,channel=1 temperature_F=41.000000', 'Nexus-TH.1.90', { temperature: 5 }],
  ['Wind,id=9,mic=CRC wind_avg_km_h=36\nrtl_433_pi enabled=1', 'Wind.9', { wind_speed: 10 }],
  ['mem,host=pi used=1\nswap,host=pi used=2', 'pi', { 'mem.used': 1, 'swap.used': 2 }],
])('maps %s', (lines, device, values) => {
  expect(stored(lines)).toEqual([[device, values]]);
});

test('takes any model for a radio sensor in the database rtl_433', () => {
  expect(stored('Probe,id=7 rain_in=1', decoder(), 'db=rtl_433')).toEqual([['Probe.7', { rain: 25.4 }]]);
});

test.each([
  ['temperature,device=a,unit=°C value=5', 'temperature,device=a,unit=°F value=41'],
  ['air,device=a temperature=5', 'air,device=a temperature_F=41'],
  ['°C,domain=sensor,entity_id=a_temperature value=5', '°F,domain=sensor,entity_id=a_temperature value=41'],
  ['air,device=a,SSID=old temperature=5', 'air,SSID=new,device=a temperature=5'],
  ['ups,host=a,status_OL=true temperature=5', 'ups,host=a,status_LB=true,status_OB=true temperature=5'],
  ['mqtt,host=3f2a,topic=a temperature=5', 'mqtt,host=9c1b,topic=a temperature=5'],
])('continues the field of %s with %s', (...lines) => {
  const decode = decoder();
  for (const line of lines) expect(stored(line, decode)).toEqual([['a', { temperature: 5 }]]);
});

test.each([
  ['level', 'north', 'south'],
  ['temperature', '1', '2'],
  ['temperature', 'A', 'B'],
])('keeps the %s of the equipment units %s and %s apart', (field, ...units) => {
  const lines = units.map((unit, at) => `hvac,unit=${unit} ${field}=${at}`).join('\n');
  expect(stored(lines)).toEqual(units.map((unit, at) => [unit, { [field]: at }]));
});

test('keeps the valid lines of a batch, and names the first invalid one', () => {
  const lines = 'a level=1\na level=nan\na level=2 5\na level=3';
  expect(stored(lines, decoder(), 'precision=s')).toEqual([1, 3].map((level) => ['a', { level }]));
  expect(read(lines, 'precision=s').refusal?.message).toMatch(/^partial write: Line 2: .* dropped=2$/);
});

test('stores every value, and gives each series one field of its own, however the lines are batched', async () => {
  const keys = [
    'air,device=a',
    'air,device=a,probe=1',
    'air,device=a,probe=a',
    'soil,device=a',
    'air,room=a',
    'a',
    'b',
  ];
  const property = fc.property(fc.array(fc.array(fc.nat(keys.length - 1))), (batches) => {
    const decode = decoder();
    const values = batches
      .flatMap((batch) => stored(batch.map((at) => `${keys[at]} level=${at}`).join('\n'), decode))
      .flatMap(([device, fields]) => Object.entries(fields as object).map(([name, at]) => [`${device} ${name}`, at]));
    expect(values.map(([, at]) => at).sort()).toEqual(batches.flat().sort());
    const { size } = new Set(batches.flat());
    expect([new Set(values.map(String)).size, new Set(values.map(([name]) => name)).size]).toEqual([size, size]);
  });
  await fc.assert(property, { numRuns: cases(200) });
});

test('lets a rule refine a device', () => {
  const rule = { topic: 'lattice/v1/home/influxdb/flows/hall', rename: { t: 'temperature' }, units: { t: '°F' } };
  const decode = decoder({ rules: [{ ...rule, format: 'refine' }] });
  expect(stored('air,room=hall t=41', decode)).toEqual([['hall', { temperature: 5 }]]);
});

test("uses a reserved topic, which a site's wide rules do not take over", () => {
  expect(isReserved(read('hall level=1').messages[0]!.topic)).toBe(true);
  for (const rule of [{ topic: '{device}/#' }, { topic: '#', format: 'ignore' } as const])
    expect(stored('hall level=1', decoder({ rules: [rule] }))).toEqual([['hall', { level: 1 }]]);
  const ignore = { topic: 'lattice/v1/+/influxdb/flows/hall', format: 'ignore' } as const;
  expect(stored('hall level=1', decoder({ rules: [ignore] }))).toEqual([]);
});

test.each(['m³', 'm3', 'L', 'gal', 'L/min', 'µS/cm'])("takes Home Assistant's measurement %s for the unit", (unit) => {
  const { topic, payload } = read(`${unit},domain=sensor,entity_id=meter value=12`).messages[0]!;
  expect(decoder()(topic, payload)[0]?.reading).toMatchObject({ metrics: { value: 12 }, units: { value: unit } });
});
