import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../../cli/clients/mqtt.ts';
import { MINUTE_MS } from '../../../../core/base/time/index.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { TasmotaPlug } from '../../../support/tasmota-plug.ts';

it('evaluates windows in alerts, automations and formulas, from the store and across a restart and a rename', async () => {
  const { node, clock } = await startSite({ at: '2031-06-01T10:00:00Z' });
  const connect = async () => {
    const connected = await connectToBroker(node.endpoints, node.broker(0));
    onTestFinished(() => connected.endAsync(true));
    return connected;
  };
  let client = await connect();
  const send = (device: string, values: object, agoMs = 0) =>
    client.publishAsync(
      `mesh/v1/home/${device}/state`,
      JSON.stringify({ ts: Math.floor(clock.wallMs() - agoMs), ...values }),
      { qos: 1 },
    );
  const texts = async () =>
    (await callGateways(node.endpoints, ALERTS.view, { query: { units: 'metric' } })).active
      .filter(({ state }) => state === 'firing')
      .map(({ text }) => text)
      .sort();
  const shows = (...expected: unknown[]) => eventually(async () => expect(await texts()).toEqual(expected));
  const computed = async (device: string) => (await node.json(`device show ${device}`)).metrics?.loss;

  for (let minutes = 70; minutes > 0; minutes--)
    await send('hive', { weight: minutes > 30 ? 40 : 37, temp_f: 50, pump: minutes % 10 === 0 }, minutes * MINUTE_MS);
  await send('hive', { weight: 37, temp_f: 50, pump: false, event: 'swarm' });
  await eventually(() => node.cli('metric set hive event --kind event'));
  await node.cli('metric set hive weight --unit kg');

  const added = await node.json('alert add swarm --device hive --when', 'change(weight, 1h) < -2');
  expect(added.warnings).toEqual([]);
  await node.cli('alert add warm --device hive --when', 'mean(any temperature, 10m) > 46.4 °F');
  await node.cli('alert add busy --device hive --when', 'count(pump, today) >= 8');
  await node.cli('alert add restless --device hive --when', 'count(event == swarm, 1h) >= 2');
  const firing = [
    'hive: Temp f mean in 10 min is 10 °C, above 8 °C',
    'hive: Weight change in 1 h is -3 kg, below -2 kg',
  ];
  await shows(...firing);

  // A late reading adds a start of the pump, and another swarm.
  await send('hive', { pump: true, event: 'swarm' }, 15.5 * MINUTE_MS);
  firing.unshift(
    expect.stringMatching(/Event == swarm: count in 1 h is 2/),
    expect.stringMatching(/Pump count today is 8/),
  );
  await shows(...firing);

  const tried = await node.json('alert add trial --device hive --dry-run --when', 'change(weight, 1h) < -2');
  expect(JSON.stringify(tried)).toContain('"firings":1');

  await node.cli('metric add hive* loss --formula', 'change(weight, 1h)');
  await eventually(async () => {
    await send('hive', { weight: 36.5, temp_f: 50, pump: false });
    expect(await computed('hive')).toBe(-3.5);
  });

  // An open alert shows the window's present value.
  await eventually(async () => expect(await texts()).toContainEqual(expect.stringContaining('in 1 h is -3.5 kg')));

  await node.interrupt();
  await node.up();
  client = await connect();
  // A profile's formula gives a result for the first reading after a restart.
  await send('hive', { weight: 36.25, temp_f: 50, pump: false });
  await eventually(async () => expect(await computed('hive')).toBe(-3.75));
  await node.cli('device rename hive hive-7 --yes');
  await eventually(async () => {
    await send('hive', { weight: 36, temp_f: 50, pump: false });
    expect(await computed('hive-7')).toBe(-4);
  });
  await eventually(async () => expect(await texts()).toHaveLength(4));
  for (const rule of ['swarm', 'warm', 'busy', 'restless']) await node.cli(`alert remove ${rule}`);

  // A new device has too few readings: the rule says so, and the switch stays in its safe state.
  const plug = await TasmotaPlug.attach(client, 'fan');
  await send('room', { temperature: 30 });
  await eventually(() =>
    node.cli('automation add cool --device room --switch fan --when', 'mean(temperature, 2m) > 25'),
  );
  await node.cli('alert add hot --device room --when', 'mean(temperature, 2m) > 25');
  const report = async (times: number) => {
    for (let count = 0; count < times; count++) {
      await send('room', { temperature: 30 });
      await clock.advance(5_000, { stepMs: 1_000 });
    }
  };
  await report(7);
  expect(await texts()).toEqual(["room: Temperature has too few readings for the rule's period, so it is not watched"]);
  expect(plug.toggles).toEqual([]);
  await report(12);
  await shows('room: Temperature mean in 2 min is 30 °C, above 25 °C');
  expect(plug.toggles).toEqual(['ON']);

  // The sensor dies. Its windows keep neither the switch on nor the device online.
  await node.cli('metric add room smooth --formula', 'mean(temperature, 2m)');
  await report(2);
  const { lastSeenMs } = await node.json('device show room');
  await clock.advance(6 * MINUTE_MS, { stepMs: 5_000 });
  await eventually(() => expect(plug.toggles).toEqual(['ON', 'OFF']));
  expect(await node.json('device show room')).toMatchObject({ lastSeenMs: expect.closeTo(lastSeenMs, -4) });
});
