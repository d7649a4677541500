import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { describeWithNtfy, startNtfy } from '../support/ntfy.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { firstOf } from '../support/tier.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect } from './served-node.ts';

const [S, MINUTE, HOUR] = [1_000, 60_000, 3_600_000];

async function startShop(ruleOptions = '') {
  const [ntfy, monitor] = [await startNtfy(), await WebhookReceiver.start()];
  onTestFinished(() => monitor.stop());
  const { node, clock } = await startSite();
  const connected = async () => {
    const client = await connect(node, node.endpoints, { keepalive: 0 });
    onTestFinished(() => client.endAsync(true));
    return client;
  };
  const client = await connected();
  await node.cli(`alert add thaw --webhook ${ntfy.url()} --format ntfy ${ruleOptions}--when`, 'temperature > -15');
  await node.cli(`alert heartbeat set ${monitor.url} --idle 1d`);
  const wait = (ms: number) => clock.advance(ms, { stepMs: 5 * S });
  const report = async (count: number, temperature: number, { everyMs = 2 * S, offsetMs = 0 } = {}) => {
    for (let sent = 0; sent < count; sent++) {
      const reading = { temperature, ...(offsetMs && { ts: Date.now() + offsetMs }) };
      client.publish('mesh/v1/home/freezer/state', JSON.stringify(reading), { qos: 1 });
      await clock.advance(1_500);
      await clock.advance(everyMs - 1_500, { stepMs: everyMs });
    }
  };
  /** Waits until ntfy has exactly these messages. ntfy responds in real time, so this polls without fast-forwarding the test clock. */
  const phoneHas = (...texts: (string | RegExp)[]) =>
    expect
      .poll(async () => (await ntfy.messages()).map(({ message }) => message))
      .toEqual(texts.map((text) => expect.stringMatching(text)));
  const statusFailsWith = (text: string) => expect(node.cli('status')).rejects.toThrow(text);
  return { node, clock, ntfy, monitor, connected, wait, report, phoneHas, statusFailsWith };
}

describeWithNtfy("an owner's phone", () => {
  it('hears within 5 minutes that the only sensor has died, across a restart, until it is put away', async () => {
    const { node, wait, report, phoneHas, statusFailsWith } = await startShop();
    await report(8, -20);
    await node.interrupt();
    await node.up();
    await wait(4.5 * MINUTE);
    expect(await node.cli('alert list')).toContain('1 NO DATA');
    await phoneHas('freezer: no data for');
    await statusFailsWith('The alert rule thaw has no data');
    await node.cli('device set freezer --away');
    await node.cli('device rename freezer spare --yes');
    await wait(2 * MINUTE);
    await phoneHas('no data', 'was put away');
    expect(await node.cli('alert list')).toContain('Put away: spare');
    await eventually(() => node.cli('status'));
  });

  it('hears that a retyped location has left the rule with nothing, but not of a rename [full]', async () => {
    const { node, report, phoneHas, statusFailsWith } = await startShop('--location Greenhouse ');
    await report(1, -20);
    await node.cli('device set freezer --location Greenhouse');
    await node.cli('device rename freezer bed --yes');
    await report(8, -20, { everyMs: 15 * S });
    await node.cli('device set bed --location', 'Greenhouse 1');
    await report(6, 3, { everyMs: 15 * S });
    await phoneHas(/bed \(Greenhouse 1\) is no longer watched by this rule/);
    await statusFailsWith('the location has changed');
  });

  it.each(
    firstOf([
      ['slow', -6 * MINUTE, 'The clock of freezer is 6 min slow'],
      ['fast', HOUR, 'READING_STAMP_FUTURE'],
    ]),
  )('hears of a warm sensor whose clock is %s, which also switches', async (_, offsetMs, finding) => {
    const { node, connected, report, phoneHas, statusFailsWith } = await startShop();
    const plug = await TasmotaPlug.attach(await connected(), 'cooler');
    await eventually(() =>
      node.cli('automation add cool --switch cooler --device freezer --when', 'temperature > -15'),
    );
    await report(10, 4, { offsetMs });
    await phoneHas('is 4 °C');
    expect(plug.toggles).toEqual(['ON']);
    await statusFailsWith(finding);
  });

  it('gets a firing alert once, with its present value, after two days without internet or heartbeat [full]', async () => {
    const { ntfy, monitor, wait, report, phoneHas, statusFailsWith } = await startShop();
    await report(2, -20, { everyMs: 4 * HOUR });
    await ntfy.stop();
    await report(1, -14, { everyMs: 4 * HOUR });
    const calls = monitor.requests.length;
    await report(12, 4, { everyMs: 4 * HOUR });
    await statusFailsWith('Notifications do not reach ntfy');
    expect([calls > 0, monitor.requests.length]).toEqual([true, calls]);
    await ntfy.up();
    await wait(2 * MINUTE);
    await phoneHas(/is 4 °C, above -15 °C\nDelayed since .*; the value is the latest/);
    await eventually(() => expect(monitor.requests.length).toBeGreaterThan(calls));
  });
});
