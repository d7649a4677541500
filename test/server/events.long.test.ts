import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { InboxWriter } from '../../gateway/features/alerts/evaluation/inbox-writer.ts';
import { defineDevice, connect as run } from '../../library/index.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import { connect } from './served-node.ts';

/* Events from each of their sources, on one real site. Each test has its own device and rule. */

let site: TestSite;

const cli = (line: string, ...more: string[]) => site.node.cli(line, ...more);
const soon = (check: () => unknown) => eventually(() => site.clock.advance(500).then(check));
const shown = (device: string) => site.node.json(`device show ${device}`);
const history = async (rule: string) =>
  (await callGateways(site.node.endpoints, ALERTS.history, { query: { rule } }))
    .map(({ summary }) => summary)
    .reverse();

async function publish(topic: string, ...payloads: object[]): Promise<void> {
  const client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  for (const each of payloads) await client.publishAsync(topic, JSON.stringify(each), { qos: 1, retain: true });
  await client.endAsync();
}

beforeAll(async () => {
  site = await TestSite.start();
});
afterAll(() => site.destroy());

it("notifies each of zigbee2mqtt's actions from the first, shows none as current, and finds them in the past", async () => {
  await cli('alert add bell --device door --when', 'action == single');
  await publish('zigbee2mqtt/door', { action: 'single', battery: 90 }, { action: '' }, { action: 'single' });
  await soon(async () => expect(await history('bell')).toEqual(Array(2).fill('door: Action was single')));
  await soon(async () => expect((await shown('door')).roles).toMatchObject({ action: 'event' }));
  expect((await shown('door')).metrics).toEqual({ battery: 90 });
  const dryRun = 'alert add tried --dry-run --device door --when action==single';
  await soon(async () => expect(await site.node.json(dryRun)).toMatchObject({ firings: 2, sensors: 1 }));
  expect(await cli(dryRun)).toContain('would have fired 2 times');
  expect(await cli('alert list')).not.toMatch(/^tried/m);
  const marks = `SELECT count("value") FROM "lattice_value" WHERE "device" = 'door' AND "kind" = 'event' AND time > now() - 1d GROUP BY time(1d), "title" fill(none)`;
  await eventually(async () => {
    await site.clock.advance(20_000, { stepMs: 5_000 });
    const [series] = await queryStore(site.node.endpoints, marks);
    const total = series?.values?.reduce((sum, [, count]) => sum + Number(count), 0);
    expect([series?.tags, total]).toEqual([{ title: 'Action' }, 2]);
  });
  // A text among the view's sensors must not disturb a query of all numbers.
  const [all] = await queryStore(site.node.endpoints, 'SELECT mean("value"), last("value") FROM "lattice_value"');
  expect(all?.values?.[0]?.slice(1)).toEqual([90, 90]);
});

it('takes the kind from `metric set` before the first occurrence, and ignores a retry, also after a restart', async () => {
  const topic = 'mesh/v1/home/hive/state';
  await publish(topic, { weight: 40 });
  await soon(() => shown('hive'));
  await cli('metric set hive event --kind event');
  await cli('alert add swarm --when', 'event == swarm');
  const swarm = (seq: number) => ({ event: 'swarm', boot: 'a', seq });
  await publish(topic, swarm(1), swarm(1), swarm(2));
  await soon(async () => expect(await history('swarm')).toHaveLength(2));
  await site.node.interrupt();
  await site.node.up();
  await publish(topic, swarm(2), swarm(3), { event: 'SWARM' });
  await soon(async () => expect((await history('swarm')).at(-1)).toContain('SWARM'));
  expect(await history('swarm')).toHaveLength(4);
});

it('sends what a definition emits', async () => {
  let press = (): void => {};
  const gate = defineDevice({
    metrics: { level: {}, tamper: { kind: 'event' } },
    start({ emit }) {
      press = () => emit('tamper');
      return { read: () => ({ level: 1 }) };
    },
  });
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-events-'));
  const device = await run(gate, { ...(await site.node.json('device add gate')), dataDir });
  onTestFinished(() => device.close().finally(() => rmSync(dataDir, { recursive: true })));
  await cli('alert add tamper --device gate --when', 'tamper == true');
  press();
  press();
  await soon(async () => expect(await history('tamper')).toHaveLength(2));
  const dryRun = 'alert add tried --dry-run --device gate --when tamper==true';
  await soon(async () => expect((await site.node.json(dryRun)).firings).toBe(2));
  expect(await cli('device show gate')).toMatch(/^tamper +– +event$/m);
});

it('notifies after a restart the events that had not reached the KV store', async () => {
  const topic = 'mesh/v1/home/safe/state';
  await publish(topic, { door: 'shut', weight: 1 });
  await soon(() => shown('safe'));
  await cli('metric set safe door --kind event');
  await cli('alert add forced --device safe --when', 'door != shut');
  const flush = vi.spyOn(InboxWriter.prototype, 'flush').mockResolvedValue();
  onTestFinished(() => flush.mockRestore());
  await publish(topic, { door: 'forced', boot: 'a', seq: 1 }, { door: 'drilled' }, { weight: 2 });
  await soon(async () => expect((await shown('safe')).metrics).toEqual({ weight: 2 }));
  // Long enough for the readings to be stored, and for a commit of the feed's cursors.
  await site.clock.advance(20_000, { stepMs: 1_000 });
  await site.node.interrupt();
  flush.mockRestore();
  await site.node.up();
  await soon(async () => expect(await history('forced')).toHaveLength(2));
});

it("removes Home Assistant's sensor of a metric that becomes an event", async () => {
  const client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  onTestFinished(() => client.endAsync());
  const [sensors, states] = [[] as string[][], [] as object[]];
  client.on('message', (topic, payload) => {
    const json = JSON.parse(String(payload));
    if (topic.endsWith('/state')) states.push(json);
    else sensors.push(Object.entries(json.cmps).map(([name, { p, uniq_id }]) => `${uniq_id ? '' : 'no '}${p} ${name}`));
  });
  await client.subscribeAsync(['homeassistant/+/lattice_home_bell/config', 'homeassistant/+/lattice_home_bell/state']);
  await publish('mesh/v1/home/bell/state', { rang: true, level: 1 });
  await soon(() => expect(sensors.at(-1)).toEqual(['sensor level', 'binary_sensor rang']));
  await cli('metric set bell rang --kind event');
  await soon(() => expect([sensors.at(-1), states.at(-1)]).toEqual([['sensor level'], { level: 1 }]));
  expect(sensors).toContainEqual(['sensor level', 'no binary_sensor rang']);
});
