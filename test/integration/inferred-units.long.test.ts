import { expect, it } from 'vitest';
import { connect } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { sweep } from '../support/tier.ts';

async function publish(node: TestNode, topic: string, json: object): Promise<void> {
  const client = await connect(node, node.endpoints);
  await client.publishAsync(topic, JSON.stringify(json), { qos: 1 });
  await client.endAsync();
}

const shows = (node: TestNode, device: string, wanted: object) =>
  eventually(async () => expect(await node.json(`device show ${device}`)).toMatchObject(wanted));

const fires = (node: TestNode, ...devices: string[]) =>
  eventually(async () => {
    const { active } = await node.json('alert list');
    expect(active.map(({ device }: { device: string }) => device).sort()).toEqual(devices);
  });

it('gives consumption for a unit in a name, and alerts only of the battery that is low', async () => {
  const { node, clock } = await startSite({ at: '2027-03-01T12:30:00Z' });
  await node.cli('alert add cells --for 0s --when', 'battery low');
  const history = [3, 2, 1].map((ago) => ({ ts: Math.round(clock.wallMs()) - ago * 60_000, total_m3: 900 - ago }));
  await publish(node, 'mesh/v1/home/water/state', { history, battery: 3.94 });
  await publish(node, 'mesh/v1/home/full/state', { batteryLevel: 3, batteryLow: 0 });
  await publish(node, 'mesh/v1/home/flat/state', { batteryLevel: 1, batteryLow: 1 });
  await shows(node, 'water', { units: { total_m3: 'm³', battery: '' } });
  await eventually(async () =>
    expect(await node.cli('data consumption --device water --every 1d')).toMatch(/total_m3 \(m³\).*Total +2\n/s),
  );
  await eventually(async () => expect(await node.cli('alert history')).toContain('flat'));
  expect(await node.cli('alert history')).not.toMatch(/full|water/);
});

it('says which units are guessed from a name, until they are corrected or confirmed', async () => {
  const { node } = await startSite();
  await node.cli('input add msh/+ --format json --device {from}');
  const json = { from: 'n', current: 83.5, voltage: 4, power: '2 kW', depth_cm: 3, humidity: 40 };
  await publish(node, 'msh/!a1b2c3d4', json);
  await eventually(async () =>
    expect(await node.cli('device show n')).toContain(
      'Unknown units: current. Units guessed from the name: depth_cm in cm, voltage in V.',
    ),
  );
  await expect(node.cli('metric set n current --sent-in V')).rejects.toThrow('cannot be converted');
  for (const step of ['current --sent-in mA', 'voltage --sent-in V', 'depth_cm --sent-in mm'])
    await node.cli(`metric set n ${step}`);
  await publish(node, 'msh/!0badcafe', json);
  await shows(node, 'n', { metrics: { current: 0.0835, voltage: 4 }, units: { depth_cm: 'mm' } });
  expect(await node.cli('device show n')).not.toMatch(/guessed|Unknown|!/);
});

it('keeps a field in its first unit', async () => {
  const { node } = await startSite({ at: '2027-03-01T12:30:00Z' });
  const send = (value: number, unit: string) => publish(node, 'mesh/v1/home/boiler/state', { gas: { value, unit } });
  await send(12, 'm3');
  for (const litres of [12_500, 13_000, 13_500]) await send(litres, 'L');
  await shows(node, 'boiler', { metrics: { gas: 13.5 }, units: { gas: 'm3' }, issues: [{ field: 'gas' }] });
  await node.interrupt();
  await node.up();
  await send(14_000, 'L');
  await send(150, 'kWh');
  await shows(node, 'boiler', { metrics: { gas: 14, 'gas (kWh)': 150 }, units: { gas: 'm3', 'gas (kWh)': 'kWh' } });
  await eventually(async () =>
    expect(await node.cli('data consumption --device boiler --metric gas --every 1d')).toMatch(/Total +2\n/),
  );
});

it('corrects a wrong first unit, and merges meters once their units agree [full]', async () => {
  const { node, clock } = await startSite();
  const send = (device: string, gas: string) => publish(node, `mesh/v1/home/${device}/state`, { gas });
  for (const gas of ['12 L', '13 m3']) await send('old', gas);
  await shows(node, 'old', { metrics: { gas: 13_000 } });
  await eventually(async () => expect(await node.cli('device show old')).toContain('metric set old gas --unit m3'));
  await node.cli('metric set old gas --unit m3');
  await send('old', '14 m3');
  await shows(node, 'old', { metrics: { gas: 14 }, units: { gas: 'm3' } });
  await clock.advance(5_000);
  await send('new', '15000 L');
  await shows(node, 'new', { units: { gas: 'L' } });
  await expect(node.cli('device merge old new --keep old --yes')).rejects.toThrow('--scale 0.001 --unit m3');
  await node.cli('metric set new gas --scale 0.001 --unit m3');
  await node.cli('data delete --device new --metric gas --yes');
  await node.cli('device merge old new --keep old --yes');
  await send('new', '16000 L');
  await shows(node, 'old', { metrics: { gas: 16 }, units: { gas: 'm3' } });
});

it('does not report a table of units as a failed sensor', async () => {
  const { node, clock } = await startSite();
  await node.cli('alert add warm --for 0s --when', 'any temperature > 8');
  for (const temperature of [41, 42, 50]) {
    const hourly = { time: [Math.round(clock.wallMs())], temperature: [temperature] };
    await publish(node, 'mesh/v1/home/d/state', { hourly_units: { temperature: '°F' }, hourly });
    await clock.advance(100_000, { stepMs: 5_000 });
  }
  await fires(node, 'd');
  expect(await node.cli('alert history')).not.toMatch(/units/i);
});

it('alerts of a percentage, and of bars only while their flag is set', async () => {
  const { node, clock } = await startSite();
  await node.cli('alert add cells --for 0s --when', 'any battery < 20');
  const send = (device: string, json: object) => publish(node, `mesh/v1/home/${device}/state`, json);
  await send('bars', { batteryLevel: 3, batteryLow: 0 });
  await send('whole', { battery: 3 });
  await send('stated', { battery: '3.5 %' });
  for (const battery of [50, 3.5]) await send('drained', { battery, batteryLow: 0 });
  await fires(node, 'drained', 'stated', 'whole');
  await send('bars', { batteryLevel: 1, batteryLow: 1 });
  await fires(node, 'bars', 'drained', 'stated', 'whole');
  await send('bars', { batteryLevel: 3, batteryLow: 0 });
  await clock.advance(1_000);
  await fires(node, 'drained', 'stated', 'whole');
  expect(await node.cli('alert history')).toContain('BatteryLevel is back at 3\n');
});

it('watches samples that are older than the last message, and a metric that moves to °F', async () => {
  const { node, clock } = await startSite();
  await node.cli('alert add warm --for 0s --when', 'any temperature > 8');
  for (const json of [{ temperature: 4 }, { temperature_F: 40 }]) await publish(node, 'mesh/v1/home/us/state', json);
  for (const temperature of [4, 9]) {
    const log = [{ ts: Math.round(clock.wallMs() / 1_000) - 120 + temperature, temperature }];
    await publish(node, 'mesh/v1/home/logger/state', { log, battery: 80 });
  }
  await fires(node, 'logger');
  await publish(node, 'mesh/v1/home/us/state', { temperature_F: 50 });
  await fires(node, 'logger', 'us');
});

it('stores and reports a repeated history once', async () => {
  const { node, clock } = await startSite();
  await node.cli('alert add warm --for 0s --when', 'x > 8');
  await clock.advance(20_000);
  const history = [4, 9, 5].map((x, at) => ({ ts: Math.round(clock.wallMs() / 1_000) - 15 + at, x }));
  for (const x of [1, 2, 3]) {
    await publish(node, 'mesh/v1/home/d/state', { x, history });
    await shows(node, 'd', { metrics: { x } });
    await clock.advance(40_000);
  }
  await eventually(async () => expect(await node.cli('query count(x)')).toMatch(/^6 /m));
  await eventually(async () => expect((await node.cli('data export --device d')).match(/^\d{4}-/gm)).toHaveLength(6));
  expect((await node.cli('alert history')).match(/warm/g)).toHaveLength(1);
});

it.each(['mesh/v1/home/d/state', 'logger'])('continues the fields that a list on %s has by index', async (topic) => {
  const { node, clock } = await startSite();
  await node.cli('input add logger --format json --device d');
  await publish(node, topic, { history: [{ x: 1 }] });
  await shows(node, 'd', { metrics: { 'history.0.x': 1 } });
  await node.cli('device rename d e --yes');
  await publish(node, topic, { history: [{ ts: Math.round(clock.wallMs()), x: 2 }] });
  await shows(node, 'e', { metrics: { 'history.0.x': 2, x: 2 } });
});

it.each(sweep([1], [1, 3]))("keeps Tasmota's unit while each of %d nodes restarts", async (count) => {
  const { node, nodes, clock } = await startSite({ nodes: count });
  await publish(node, 'tele/th/SENSOR', { TuyaSNS: { Temperature: 32 }, TempUnit: 'F' });
  await shows(node, 'th', { metrics: { temperature: 0 } });
  await clock.advance(15_000);
  for (const [at, stopped] of nodes.entries()) {
    const other = nodes.at(at - 1) as TestNode;
    await stopped.interrupt();
    if (other === stopped) await stopped.up();
    await publish(other, 'tele/th/SENSOR', { TuyaSNS: { Temperature: 41 + 9 * at } });
    await shows(other, 'th', { metrics: { temperature: 5 + 5 * at } });
    if (other !== stopped) await stopped.up();
  }
});
