import type { MqttClient } from 'mqtt';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestSite } from '../../../support/in-process/index.ts';
import { TasmotaPlug } from '../../../support/tasmota-plug.ts';

let site: TestSite;
let client: MqttClient;

beforeAll(async () => {
  site = await TestSite.start({ at: '2027-01-10T06:20:00Z' });
  await site.node.cli('site set --time-zone Europe/Berlin');
  await site.clock.advance(5_000);
  client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
});

afterAll(async () => {
  await client.endAsync(true);
  await site.destroy();
});

const send = (device: string, json: object): Promise<unknown> =>
  client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(json), { qos: 1 });
const nowS = (): number => Math.floor(Date.now() / 1_000);

async function stored(device: string, field: string): Promise<unknown[][]> {
  const [series] = await queryStore(site.node.endpoints, `SELECT ${field} FROM reading WHERE device = '${device}'`);
  return series?.values ?? [];
}
const valuesOf = async (device: string, field: string): Promise<unknown[]> =>
  (await stored(device, field)).map(([, value]) => value);

it('switches a heater by a sensor that sends millis(), and not by buffered history', async () => {
  const heater = await TasmotaPlug.attach(client, 'heater');
  const bootMs = Date.now() - 1_484_000_000;
  await send('arduino', { temperature: 10, timestamp: Date.now() - bootMs });
  await eventually(() =>
    site.node.cli(
      'automation add heat --switch heater --device arduino --min-on 0s --min-off 0s --when',
      'temperature < 18',
    ),
  );
  for (const [temperature, state] of [
    [10, 'ON'],
    [25, 'OFF'],
  ] as const)
    await eventually(async () => {
      await send('arduino', { temperature, timestamp: Date.now() - bootMs });
      expect(heater.toggles.at(-1)).toBe(state);
    });
  const toggles = heater.toggles.length;
  await send('arduino', { temperature: 26, timestamp: nowS() });
  await send('arduino', { temperature: 5, timestamp: nowS() - 10 });
  await eventually(async () => expect(await valuesOf('arduino', 'temperature')).toContain(5));
  await site.clock.advance(5_000);
  expect(heater.toggles).toHaveLength(toggles);
  for (const [timeMs] of await stored('arduino', 'temperature'))
    expect(Date.now() - Number(timeMs)).toBeLessThan(120_000);
  await site.node.cli('automation remove heat');
});

it('keeps the live value when buffered history follows, and stores that at its times', async () => {
  const ages = [0, 3_600, 1_800, 20];
  const liveS = nowS();
  for (const age of ages) await send('logger', { level: age, ts: (liveS - age) * 1_000 });
  await send('logger', { level: 7, depth: 3, ts: (liveS - 10) * 1_000 });
  await eventually(async () => expect(await valuesOf('logger', 'level')).toEqual([3_600, 1_800, 20, 7, 0]));
  await eventually(async () =>
    expect(JSON.stringify(await site.node.json('device show logger'))).toContain('"metrics":{"level":0,"depth":3}'),
  );
});

it('corrects live views, which take readings from the topic, after buffered history', async () => {
  const shown: unknown[] = [];
  client.on(
    'message',
    (topic, payload) => topic.endsWith('/tank/decoded') && shown.push(JSON.parse(`${payload}`).values),
  );
  await client.subscribeAsync('mesh/v1/home/tank/decoded');
  await send('tank', { level: 80 });
  await send('tank', { level: 20, ts: Date.now() - 600_000 });
  await eventually(() => expect(shown.at(-1)).toEqual({ level: 80 }));
});

it('stores a retry once, also after a restart, and other readings of that second in order', async () => {
  const atS = nowS();
  const utc = new Date(atS * 1_000).toISOString();
  const sendAll = async (): Promise<void> => {
    for (const litres of [60, 20]) await send('seconds', { litres, timestamp: atS });
    await send('iso', { litres: 60, time: utc });
    await send('zoneless', { litres: 60, time: utc.slice(0, 19) });
  };
  await sendAll();
  await sendAll();
  for (const open of [true, true, false, true]) await send('door', { open, timestamp: atS });
  await eventually(async () => expect(await valuesOf('door', 'open')).toEqual([1, 0, 1]));

  await client.endAsync(true);
  await site.node.interrupt();
  await site.clock.advance(600_000, { stepMs: 600_000 });
  await site.node.up();
  client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  await sendAll();
  await send('seconds', { litres: 5, timestamp: atS });
  await eventually(async () => expect(await valuesOf('seconds', 'litres')).toEqual([60, 20, 5]));
  expect(await valuesOf('iso', 'litres')).toEqual([60]);
  expect(await stored('zoneless', 'litres')).toEqual([[atS * 1_000, 60]]);
  await eventually(async () => expect(await site.node.cli('status')).toMatch(/\b9 duplicates/));
});

it('keeps a live value from before a restart when history follows, and goes on with a slow clock', async () => {
  const levelOf = async (device: string): Promise<string | undefined> =>
    /"metrics":\{[^}]*"level":(\d+)/.exec(JSON.stringify(await site.node.json('device show', device)))?.[1];
  const slowMs = (): number => Date.now() - 7_200_000;
  await send('well', { level: 80, ts: Date.now() });
  await send('slow', { level: 0, ts: slowMs() });
  await site.clock.advance(50);
  await send('slow', { level: 1, depth: 1, ts: slowMs() });
  await eventually(async () => expect(await levelOf('slow')).toBe('1'));
  await site.clock.advance(40_000, { stepMs: 10_000 });

  await client.endAsync(true);
  await site.node.interrupt();
  await site.node.up();
  client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  for (const level of [20, 21]) await send('well', { level, ts: Date.now() - 600_000 + level });
  await send('slow', { level: 2, ts: slowMs() });
  await eventually(async () => expect(await levelOf('slow')).toBe('2'));
  await eventually(async () => expect(await valuesOf('well', 'level')).toEqual([20, 21, 80]));
  expect(await levelOf('well')).toBe('80');
  await send('well', { level: 81, ts: Date.now() - 35_000 });
  await eventually(async () => expect(await levelOf('well')).toBe('81'));
});
