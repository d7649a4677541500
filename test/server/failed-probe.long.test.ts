import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect } from './served-node.ts';

it('a failed probe ends no alarm, turns the heater off, and leaves a gap in the record', async () => {
  const { node, clock } = await startSite({ at: '2031-03-10' });
  const phone = await WebhookReceiver.start();
  const sensor = await connect(node, await node.json('device add barn'), { keepalive: 0 });
  const plugClient = await connect(node, node.endpoints, { keepalive: 0 });
  onTestFinished(() => Promise.all([phone.stop(), sensor.endAsync(true), plugClient.endAsync(true)]).then());
  const heater = await TasmotaPlug.attach(plugClient, 'heater');
  const report = async (temperature: number): Promise<void> => {
    for (let count = 0; count < 2; count++) {
      sensor.publish('mesh/v1/home/barn/state', JSON.stringify({ temperature }), { qos: 1 });
      await clock.advance(1_500);
      await clock.advance(58_500, { stepMs: 10_000 });
    }
  };
  const sent = () => phone.requests.map(({ body }) => JSON.parse(body));
  const alarms = () =>
    sent()
      .flatMap(({ rule, state, isMissing }) => (isMissing ? [] : `${rule} ${state}`))
      .sort();
  await report(1);
  await node.cli('metric set barn temperature --offset 0.5');
  await node.cli('metric add barn margin --formula', 'temperature - 2');
  await report(1);
  const rules = { frost: 'temperature < 2', margin: 'margin < 0', thaw: 'temperature > -15' };
  for (const [name, when] of Object.entries(rules))
    await node.cli(`alert add ${name} --device barn --webhook ${phone.url} --when`, when);
  await eventually(() => node.cli('automation add heat --device barn --switch heater --when', 'margin < 3'));
  await report(1);
  await eventually(() => expect([heater.toggles.at(-1), alarms().length]).toEqual(['ON', 3]));

  for (const code of [-45, -327.68, -999, -273.15, 85, 888.8]) {
    await report(code);
    expect(heater.toggles.at(-1), `at ${code}`).toBe('OFF');
  }
  expect(alarms()).toEqual(['frost firing', 'margin firing', 'thaw firing']);
  expect(sent().at(-1).summary).toContain('its probe may have failed');

  await report(4);
  await eventually(() => expect(alarms()).toEqual(expect.arrayContaining(['frost resolved', 'margin resolved'])));
  await eventually(async () => {
    const { sections } = await node.json('data report --device barn --metric temperature --month 2031-03');
    const [{ days, gaps }] = sections;
    expect(days.find(({ figures }) => figures).figures).toMatchObject({ min: 1, max: 4.5, count: 8 });
    expect(gaps.map(({ fromMs, toMs }) => Math.round((toMs - fromMs) / 60_000))).toContain(12);
  });
});
