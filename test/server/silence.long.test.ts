import { expect, it, onTestFinished } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../core/base/time/units.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import type { DeviceSnapshot } from '../../core/operations/device-view.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import type { SiteDetail } from '../../core/operations/sites.ts';
import type { DeviceList, DeviceRow } from '../../dashboards/console/model/types.ts';
import { consoleUrlOf } from '../dashboards/support/session.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, TestNode } from '../support/in-process/index.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { connect } from './served-node.ts';

const SENSORS = ['daily', 'door', 'fast', 'hourly', 'pool'];
const DOOR_HOURS = [0, 1, 9, 11, 30, 35, 36, 70, 83, 120];

async function start() {
  const { node, clock } = await startSite({ at: '2031-05-05' });
  const client = await connect(node, node.endpoints, { keepalive: 0 });
  onTestFinished(() => client.endAsync(true));
  let count = 0;
  const send = (device: string, reading: object = { temperature: 4 + (count++ % 7) / 10 }) =>
    client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(reading), { qos: 1 });
  return { node, clock, client, send };
}

/** Each reader's word on each sensor. Those that show values or alerts have no word for "put away". */
async function verdicts(node: TestNode, hub: TestNode) {
  const { username, password, gateways } = node.endpoints;
  const get = (url: string) => fetch(url, { headers: { authorization: basicAuthHeader(username, password) } });
  const { rows } = (await (await get(`${consoleUrlOf(node)}/api/devices`)).json()) as DeviceList;
  const listed: DeviceSnapshot[] = await node.json('device list');
  const atHub: SiteDetail = await hub.json('hub sites shop');
  const { active } = await callGateways(node.endpoints, ALERTS.view);
  const page = await (await get(`${gateways[0]?.http}/metrics/readings`)).text();
  const entry = (name: string) => listed.find(({ device }) => device === name);
  const word = (row?: Pick<DeviceRow, 'state'> & { isAway?: unknown }) =>
    row?.isAway ? 'away' : row?.state.replace('online', 'reporting');
  return {
    console: SENSORS.map((name) => word(rows.find(({ id }) => id === name))),
    list: SENSORS.map((name) => entry(name)?.liveness),
    hub: SENSORS.map((name) => word(atHub.devices.find(({ device }) => device === name))),
    notReportingAtHub: atHub.site.offline,
    noData: SENSORS.filter((name) =>
      active.some((each) => each.device === name && each.isMissing && each.state === 'firing'),
    ),
    formulas: SENSORS.filter((name) => entry('panel')?.metrics[`of_${name}`] != null),
    prometheus: SENSORS.filter((name) => page.includes(`device="${name}",metric=`)),
  };
}

it('gives every reader the same answer for a 10-second, an hourly, a daily, an on-change and a put-away sensor [full]', async () => {
  const { node, clock, send } = await start();
  const jumpTo = (atMs: number) => clock.advance(atMs - Date.now(), { stepMs: DAY_MS });
  const startMs = Date.now();
  for (let hour = 0; hour <= 120; hour++) {
    await send('hourly');
    if (hour % 24 === 0) await send('daily');
    if (DOOR_HOURS.includes(hour)) await send('door', { contact: DOOR_HOURS.indexOf(hour) % 2 === 1 });
    if (hour > 100 && hour < 112) await send('pool');
    if (hour === 111) await node.cli('device set pool --away');
    await clock.advance(1_000);
    if (hour < 120) await jumpTo(startMs + (hour + 1) * HOUR_MS);
  }
  const lastMs = Date.now();
  const hub = await TestNode.start('--site', 'farm');
  onTestFinished(() => hub.destroy());
  await send('panel', { tick: 0 });
  await send('fast');
  await clock.advance(10_000);
  await node.cli('hub connect --history', (await hub.json('hub invite shop')).token);
  for (const name of SENSORS)
    await node.cli(
      `metric add panel of_${name} --formula`,
      `${name === 'door' ? 'contact' : 'temperature'}@${name} + tick`,
    );
  await node.cli('alert add warm --device daily,fast,hourly,pool --when', 'temperature > 8');
  await node.cli('alert add open --device door --when', 'contact == false');

  /** Runs for five minutes, so that scans and the uplink catch up, and then asks every reader. */
  async function expectSilent(...silent: string[]): Promise<void> {
    for (let turn = 0; turn < 30; turn++) {
      if (!silent.includes('fast')) await send('fast');
      await send('panel', { tick: turn });
      await clock.advance(10_000, { stepMs: 2_000 });
    }
    const states = SENSORS.map((name) => (name === 'pool' ? 'away' : silent.includes(name) ? 'silent' : 'reporting'));
    const fresh = SENSORS.filter((_, at) => states[at] === 'reporting');
    const expected = {
      console: states,
      list: states,
      hub: states,
      notReportingAtHub: silent.length,
      noData: silent,
      formulas: fresh,
      prometheus: fresh,
    };
    await eventually(async () => expect(await verdicts(node, hub)).toEqual(expected));
  }

  await expectSilent();
  await eventually(async () => expect((await hub.json('hub sites shop')).site.health).toBe('ok'));
  await jumpTo(lastMs + 20 * MINUTE_MS);
  await expectSilent('fast');
  await jumpTo(lastMs + 195 * MINUTE_MS);
  await expectSilent('fast');
  await jumpTo(lastMs + 215 * MINUTE_MS);
  await expectSilent('fast', 'hourly');
  await jumpTo(lastMs + 3.4 * DAY_MS);
  await expectSilent('fast', 'hourly');
  await node.cli('device set daily --silent-after 5d');
  await jumpTo(lastMs + 3.6 * DAY_MS);
  await expectSilent('fast', 'hourly');
  await node.cli('device set daily --silent-after auto');
  await node.cli('device set door --silent-after 1h');
  await expectSilent('daily', 'door', 'fast', 'hourly');
  expect(await node.cli('device list')).toMatch(/hourly .*\(silent\).*pool .*\(put away\)/s);
});

it("audits the owner's limit, warns of shorter rules, and keeps it through a rename, a merge and a restart", async () => {
  const { node, client, send } = await start();
  await TasmotaPlug.attach(client, 'fan');
  await send('cold');
  await eventually(() => node.cli('device set cold --silent-after 1h'));
  await node.cli('device set cold --label Dairy');
  for (const text of ['0', '9s', '31d', 'soon', ''])
    await expect(node.cli('device set cold --silent-after', text)).rejects.toThrow('10 seconds to 30 days');
  expect(await node.cli('audit list --json')).toContain('"silentAfterMs":3600000');
  // A 0.5.0 client rejects any other field here.
  expect((await callGateways(node.endpoints, DEVICES.labels)).labels).toEqual([['cold', { label: 'Dairy' }]]);

  const warning = 'Warning: cold counts as silent only after 1 hour';
  expect(await node.cli('alert add dead --when silent --for 5m --device cold')).toContain(warning);
  expect(await node.cli('alert edit dead --for 1h')).not.toContain(warning);
  const add = 'automation add cool --switch fan --device cold --when temperature>8';
  expect(await eventually(() => node.cli(`${add} --stale 15m`))).toContain(warning);
  expect(await node.cli(`${add} --replace`)).not.toContain(warning);

  await node.cli('device rename cold chill --yes');
  await send('cool');
  await eventually(() => node.cli('device merge chill cool --keep new --yes'));
  await node.interrupt();
  await node.up();
  await eventually(async () => expect(await node.cli('device show cool')).toContain('after 1 hour (your setting)'));
});

it('does not show a vanished probe as current while its device reports', async () => {
  const { node, clock, send } = await start();
  for (let minute = 0; minute < 10; minute++) {
    await send('barn', { uptime: minute, ...(minute < 4 && { temperature: 3.4 }) });
    await clock.advance(MINUTE_MS, { stepMs: 5_000 });
  }
  expect(await node.cli('device show barn')).toContain('No longer arriving: temperature.');
  const headers = { authorization: basicAuthHeader(node.endpoints.username, node.endpoints.password) };
  await eventually(async () => {
    const { rows } = await (await fetch(`${consoleUrlOf(node)}/api/devices`, { headers })).json();
    expect(rows).toMatchObject([{ state: 'online', values: { temperature: null, uptime: 9 } }]);
  });
});
