import { cpSync, rmSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { HubClient } from '../../../../../core/hub/client.ts';
import { SECTION } from '../../../../../core/hub/sections.ts';
import { connect } from '../../../../server/served-node.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startSite, TestNode } from '../../../../support/in-process/index.ts';

const INTERVAL_MS = 1_000;

it('makes the same record and the same costs at a site and at its hub', async () => {
  const settings = { gateway: { uplink: { intervalMs: INTERVAL_MS } } };
  const { node: shop, clock } = await startSite({ at: '2054-01-31T12:00Z', settings });
  const hub = await TestNode.start();
  onTestFinished(() => hub.destroy());
  const random = seededRandom(77);
  const send = vi.spyOn(HubClient.prototype, 'send');
  onTestFinished(() => void vi.restoreAllMocks());
  const sent = () =>
    send.mock.calls.flatMap(([all]) => all.flatMap(({ kind, body }) => (kind === SECTION.records ? String(body) : [])));
  const pass = (intervals: number) => clock.advance(intervals * INTERVAL_MS, { stepMs: 500 });
  const sentIn = async (intervals: number) => {
    const { length } = sent();
    await pass(intervals);
    return sent().slice(length);
  };
  async function publish(...readings: object[]) {
    const client = await connect(shop, shop.endpoints);
    for (const each of readings) await client.publishAsync('mesh/v1/home/room/state', JSON.stringify(each), { qos: 1 });
    await client.endAsync();
  }
  async function alarm(comment: string) {
    await publish({ temperature: 9 + random.next() });
    await pass(5);
    await shop.cli('alert ack warm --comment', comment);
    await publish({ temperature: 2 });
    await pass(5);
  }
  async function figures(node: TestNode, device: string) {
    const of = `--device ${device}${node === hub ? ' --site shop' : ''}`;
    const { sections, alerts, changes, notes, warnings, label, rules, location, toMs } = await node.json(
      `data report ${of} --month 2054-01`,
    );
    const costs = await node.cli(`data consumption ${of} --cost --every 1d --from 2054-01-29 --to 2054-01-31`);
    // Omit today's figures and mask the report's end time, since both depend on the time of the request.
    const [{ unknownLimits, days }] = sections;
    const limits = JSON.parse(JSON.stringify(sections[0].limits).replaceAll(toMs, '0'));
    return {
      limits,
      unknownLimits,
      rules,
      location,
      days: days.slice(0, 30),
      alerts,
      changes,
      notes,
      warnings,
      label,
      costs,
    };
  }
  const equal = (device: string) =>
    eventually(async () => {
      await pass(5);
      const own = await figures(shop, device);
      expect(await figures(hub, device)).toEqual(own);
      return own;
    });

  await shop.cli('site set --time-zone Europe/Berlin --yes');
  await shop.cli('hub connect --history', (await hub.json('hub invite shop')).token);
  await publish(
    ...Array.from({ length: 60 }, (_, at) => ({
      ts: Date.UTC(2054, 0, 29, at),
      temperature: 10 * random.next(),
      energy: at + random.next(),
    })),
    { temperature: 2 },
  );

  await hub.cli('price set electricity 9 --currency USD --from 2054-01-01');
  await shop.cli('device set room --location Dairy');
  await shop.cli(`alert contact add hidden --webhook ${new URL('/hidden', shop.endpoints.console)}`);
  await shop.cli('alert add warm --location Dairy --label Warm --when', 'temperature > 8');
  await shop.cli('alert add frost --device room --contact hidden --when', 'any temperature < -5');
  await shop.cli('alert add both --when', 'temperature > 20 and energy > 1');
  await shop.cli('price set electricity 0.30 --currency EUR --from 2054-01-01 --rate 22:00-06:00=0.10');
  const note = await shop.json('note add room', '<b>Door</b> open');
  await alarm('On my way');
  await pass(50);
  const first = await equal('room');
  expect([first.limits.length, first.alerts.entries.length, first.notes.entries.length]).toEqual([2, 3, 1]);
  expect(first.costs).toMatch(/EUR|€/);

  for (const [scope, expected] of [
    ['keeper --site shop', [note]],
    ['clerk --device room', { code: 'SITE_NOT_FOUND' }],
  ] as const) {
    const { username, password } = await hub.json(`user add ${scope}`);
    const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
    const notes = async (query: string) =>
      (await fetch(`http://127.0.0.1:${hub.portBase + 5}/notes?device=room${query}`, { headers })).json();
    expect([await notes('&site=shop'), await notes('')]).toMatchObject([expected, []]);
  }

  await hub.interrupt();
  const copy = `${hub.dataDir}-copy`;
  cpSync(hub.dataDir, copy, { recursive: true });
  onTestFinished(() => rmSync(copy, { recursive: true }));
  await shop.cli('note remove', note.id);
  await shop.cli('note add room', 'Door shut');
  await shop.cli('price set room:energy 0.50 --currency EUR --from 2054-01-30');
  await shop.cli('metric set room temperature --offset -0.5');
  await shop.cli('data delete --device room --metric temperature --below 1 --yes');
  await shop.cli('device rename room dairy');
  await alarm('Again');
  await shop.cli('alert silence warm --for 1h --reason Cleaning');
  await shop.cli('alert edit warm --when', 'temperature > 12');
  await hub.up();
  const second = await equal('dairy');
  expect([second.limits.length, second.alerts.entries.length, second.changes.entries.length]).toEqual([3, 6, 2]);
  expect(second.rules.entries).toHaveLength(5);

  await hub.interrupt();
  rmSync(hub.dataDir, { recursive: true });
  cpSync(copy, hub.dataDir, { recursive: true });
  await hub.up();
  await pass(60);
  await equal('dairy');

  expect((await sentIn(32)).join('').length).toBeLessThan(200);
  const { length } = sent();
  await shop.interrupt();
  await shop.up();
  await equal('dairy');
  expect(sent().slice(length).join()).not.toContain('Door shut');
  expect(sent().join()).not.toMatch(/hidden|http|secret/);
});
