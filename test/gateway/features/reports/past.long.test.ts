import { rmSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { alertLines } from '../../../../cli/views/alert-lines.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type Report, reportHtml } from '../../../../core/history/report/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { isSilenced } from '../../../../gateway/features/alerts/core/index.ts';
import { EventArchive } from '../../../../gateway/features/alerts/past/archive.ts';
import { ARCHIVE_KEY } from '../../../../gateway/features/alerts/state/records.ts';
import { put } from '../../../../gateway/features/notifications/index.ts';
import { reportOf } from '../../../../gateway/features/reports/report.ts';
import { Features, type Services } from '../../../../gateway/wiring/index.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { IS_FULL } from '../../../support/tier.ts';
import { allServices } from '../../lone-gateway.ts';

const FEBRUARY_MS = Date.UTC(2054, 1);

async function start(nodes = 1) {
  const started = vi.spyOn(Features.prototype, 'start');
  onTestFinished(() => void vi.restoreAllMocks());
  const { node, clock, nodes: all } = await startSite({ nodes, at: FEBRUARY_MS - 1_800_000 });
  await node.cli('site set --time-zone UTC --yes');
  const acting = () =>
    (started.mock.contexts as Features[]).findLastIndex((each) => {
      const engine = each.get('alerts')?.engine;
      return nodes === 1 || (engine?.isActing && !engine.signal.aborted);
    });
  const site = () =>
    allServices({
      services: started.mock.calls[acting()]![1] as Services,
      features: started.mock.contexts[acting()] as Features,
    });
  const service = () => site().alerts()!;
  const pass = (ms: number) => clock.advance(ms, { stepMs: Math.max(500, ms / 20) });
  const until = (check: () => unknown) => eventually(() => pass(2_000).then(check));
  async function publish(device: string, ...readings: object[]) {
    const client = await connect(node, node.endpoints);
    for (const each of readings)
      await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(each), { qos: 1 });
    await client.endAsync();
    await pass(4_000);
  }
  async function record(device: string, more = {}, sees?: (device: string) => boolean): Promise<Report> {
    const report = await reportOf(site(), { device, month: '2054-01', ...more }, undefined, sees);
    return { ...report, device: '', label: '', createdAtMs: 0 };
  }
  async function edit(command: string) {
    await node.cli(command);
    await until(() => expect(site().fleet.edits.unfinished).toEqual([]));
  }
  async function flood(count: number) {
    for (let at = 0; at < count; at += 100) {
      const atMs = Math.floor(clock.wallMs());
      const sent = {
        rule: 'other',
        when: 'silent',
        state: 'firing',
        devices: ['shed'],
        count: 1,
        atMs,
        sinceMs: atMs,
        summary: '',
        ack: { atMs },
      };
      const events = Array.from({ length: 100 }, (_, n) => ({
        notification: { ...sent, id: `${atMs} ${at + n}` },
        isReminder: true,
        targets: [],
      }));
      await eventually(() => service().engine.notifications.notify(events as never));
    }
  }
  const trimmed = () => until(() => expect(service().engine.mirror.events.size).toBe(1_000));
  const endMonth = () => pass(FEBRUARY_MS + 600_000 - clock.wallMs());
  return { node, all, clock, site, service, pass, until, publish, record, edit, flood, trimmed, endMonth };
}

it.each(IS_FULL ? [1, 2, 3, 4, 5, 6] : [2])(
  'has the limits and silences that were in force, whatever changes later (seed %i) [full]',
  async (seed) => {
    const { node, clock, site, service, pass, publish, record, edit, endMonth } = await start();
    const random = seededRandom(seed);
    const pick = <T>(...all: T[]): T => all[Math.floor(random.next() * all.length)]!;
    const sensors = ['cold-a', 'hall-b'].map((own) => ({ own, name: own }));
    let count = 0;
    async function change() {
      const [rule, sensor, place] = [pick('one', 'two'), pick(...sensors), pick('Dairy', 'Hall')];
      const name = `${pick('cold', 'hall')}-${count++}`;
      const when = `${pick('', 'any ')}temperature ${pick('>', '<')} ${pick(3, 5, 7)}`;
      const selector = pick(
        `--device ${sensor.name}`,
        '--device cold-*',
        `--device * --location ${place}`,
        '--device *',
      );
      const add = () => node.cli(`alert add ${rule} --replace ${selector} --when`, when);
      if (!service().engine.mirror.rules.has(rule)) return add();
      return pick<() => Promise<unknown>>(
        add,
        () => node.cli(`alert edit ${rule} --when`, when),
        () => node.cli(`alert edit ${rule} ${selector}`),
        () => node.cli(`alert remove ${rule}`),
        () => node.cli(`alert silence ${rule} --for ${pick('20s', '9h')} --device ${pick('*', sensor.name)}`),
        () => service().unsilence(rule, 'cook'),
        () => node.cli(`device set ${sensor.name} --location ${place}`),
        async () => {
          const change = {
            kind: 'location',
            from: place,
            to: place === 'Hall' ? 'Dairy' : 'Hall',
            by: 'cook',
          } as const;
          for (const keepsFrom of [true, false]) await site().collections.move({ ...change, keepsFrom });
        },
        async () => {
          await edit(`device rename ${sensor.name} ${name}`);
          sensor.name = name;
        },
      )();
    }
    /** For each sensor, the alert limits and silences that were in force after each change. */
    const model = sensors.map(() => [] as { atMs: number; limits: string[]; silenced: [string, boolean][] }[]);
    for (let step = 0; step < 40; step++) {
      if (step % 5 === 0) for (const { own } of sensors) await publish(own, { temperature: 10 * random.next() });
      await change();
      await pass(1_000);
      for (const [at, { name: device }] of sensors.entries()) {
        const [{ thresholds }, atMs] = [
          await service().ofMetric({ device, metric: 'temperature' }),
          site().clock.wallMs(),
        ];
        model[at]!.push({
          atMs,
          limits: [...new Set(thresholds.map(({ operator, value }) => operator + value))].sort(),
          silenced: thresholds.map(({ rule }) => [
            rule,
            isSilenced(service().engine.mirror.rules.get(rule)!, device, atMs),
          ]),
        });
      }
      await pass(500);
    }
    expect(clock.wallMs()).toBeLessThan(FEBRUARY_MS);
    await endMonth();
    const records = () => Promise.all(sensors.map(({ name }) => record(name)));
    const before = await records();
    for (const [
      at,
      {
        sections: [section],
        rules,
      },
    ] of before.entries()) {
      expect(section!.unknownLimits).toBeUndefined();
      for (const { atMs, limits, silenced } of model[at]!) {
        const applied = section!.limits.filter(({ during }) => during?.some(([from, to]) => from <= atMs && atMs < to));
        expect(applied.map(({ operator, value }) => operator + value).sort()).toEqual(limits);
        const listed = rules!.entries.filter((each) => each.atMs <= atMs && each.text.includes('silence'));
        for (const [rule, is] of silenced)
          expect(listed.findLast(({ text }) => text.includes(`“${rule}”`))?.text.endsWith('silenced') ?? false).toBe(
            is,
          );
      }
    }
    for (let step = 0; step < 20; step++) await change();
    expect(await records()).toEqual(before);
  },
);

async function withAlarm(nodes = 1) {
  const all = await start(nodes);
  const { node, publish, until } = all;
  await publish('room', { ts: Date.UTC(2054, 0, 10), temperature: 20 }, { temperature: 2 });
  await node.cli('device set room --location Dairy');
  await node.cli('alert add warm --location Dairy --label Warm --when', 'temperature > 5');
  await node.cli('alert add frost --when', 'temperature < 0');
  await publish('room', { temperature: 8 });
  await until(() => node.cli('alert ack warm --comment Door'));
  await all.pass(1_000);
  await publish('room', { temperature: 2 });
  await until(async () => expect((await all.record('room')).alerts.entries).toHaveLength(3));
  await node.cli('alert silence warm --for 1m --reason Cleaning');
  return all;
}

it('keeps a month through a raised limit, 5,000 alerts and a restore [full]', async () => {
  const { node, service, pass, until, record, flood, trimmed, endMonth } = await withAlarm();
  await node.cli('alert add secret --device room --when', 'temperature > 30 or temperature@safe > 1');
  await endMonth();
  const before = await record('room');
  expect(reportHtml(before)).toMatch(/1 excursion.*limits are unknown from 2054-01-01.*silenced: Cleaning/s);
  expect(reportHtml(before)).not.toContain('no excursions found');
  expect((await record('room', { min: 0, max: 5 })).sections[0]?.limits).toMatchObject([{ count: 2 }, { count: 0 }]);
  await node.cli('alert edit warm --label Hot --when', 'temperature > 10');
  await node.cli('alert remove secret');
  await node.cli('location rename Dairy Cheese');

  const down = vi.spyOn(EventArchive.prototype, 'save').mockRejectedValue(new Error('down'));
  await flood(1_200);
  await pass(2_000);
  expect(service().engine.mirror.events.size).toBeGreaterThan(1_200);
  const status = alertLines([{ id: '', alerts: service().engine.status() }]);
  expect(status.join()).toMatch(/Events for records: 1.2\d\d queued, 0 dropped/);
  down.mockRestore();
  await flood(3_800);
  await trimmed();
  expect(await record('room')).toEqual(before);
  const scoped = await record('room', {}, (device) => device === 'room');
  expect(scoped.alerts.entries.map(({ text }) => text)).toContain('“Warm” acknowledged: Door');
  expect(JSON.stringify(scoped)).not.toContain('secret');

  const file = `${node.dataDir}.backup`;
  onTestFinished(() => rmSync(file, { force: true }));
  await node.cli('backup', file);
  await node.interrupt();
  rmSync(node.dataDir, { recursive: true });
  await node.cli('restore', file);
  await node.up();
  await until(async () => expect(await record('room')).toEqual(before));
});

it('keeps the events that 0.4.0 dropped, after their raw points are gone and the sensor is replaced [full]', async () => {
  const { node, site, publish, until, record, edit, flood, trimmed, endMonth } = await withAlarm();
  await endMonth();
  const old = vi.spyOn(EventArchive.prototype, 'save').mockResolvedValue(put(ARCHIVE_KEY, { sequence: 500, atMs: 0 }));
  await flood(1_100);
  await trimmed();
  expect((await record('room')).alerts.entries).toEqual([]);
  old.mockRestore();
  await until(async () =>
    expect((await record('room')).alerts.entries.slice(0, 3).map(({ text }) => text)).toEqual([
      '“Warm” began (cause not kept)',
      '“warm” acknowledged: Door',
      '“Warm” ended (cause not kept)',
    ]),
  );
  const before = await record('room');
  expect(before.alerts.caveat).toContain('only to 2054-02-01');
  expect(await queryStore(node.endpoints, 'SELECT count(event) FROM "1h".lattice_alert_log')).toHaveLength(1);
  await site().store.query('DELETE FROM "alert"');
  await publish('probe', { temperature: 2 });
  await edit('device merge room probe --keep new --yes');
  const { alerts: events, rules, location } = before;
  expect(await record('probe')).toMatchObject({ alerts: events, rules, location });
});

it('says what it cannot check: before a rule, across a restore, and before a change of unit', async () => {
  const { node, clock, site, service, pass, publish, record } = await start();
  await publish('room', { probe: 8 });
  await node.cli('metric set room probe --unit °C');
  expect(reportHtml(await record('room'))).toMatch(/No limits were checked.*from when it is added.*--max/);
  await publish('room', { probe: 2 });
  await node.cli('alert add warm --when', 'any temperature > 5');
  await publish('hall', { temperature: 2 });
  expect(reportHtml(await record('room'))).toMatch(
    /No upper limit was checked from 2054-01-01 00:00 until 2054-01-31.*--max/,
  );
  expect(reportHtml(await record('room', { max: 5 }))).not.toContain('--max');

  // `cook` may see only the device `hall`, so this user's `unsilence` must leave the silence of `room` in place.
  await node.cli('alert silence warm --device room --for 9h');
  await pass(1_000);
  await service().unsilence('warm', 'cook', {}, (device) => device === 'hall');
  await pass(1_000);
  const range = vi.spyOn(site().cluster.agreement!.coordinator, 'range');
  expect((await record('room')).rules?.entries.at(-1)?.text).toBe('“warm” is silenced');
  expect(JSON.stringify(range.mock.calls), 'the log is read only once').not.toMatch(/entries\/0+1"/);

  const file = `${node.dataDir}.backup`;
  onTestFinished(() => rmSync(file, { force: true }));
  const backupMs = Math.floor(clock.wallMs());
  await node.cli('backup', file);
  await node.cli('alert edit warm --when', 'any temperature > 3');
  await node.interrupt();
  const ts = Math.floor(clock.wallMs()) + 30_000;
  await pass(60_000);
  rmSync(node.dataDir, { recursive: true });
  await node.cli('restore', file);
  await node.up();
  await publish('room', { ts, probe: 4 }, { probe: 2 });
  const { sections, alerts: events, changes } = await record('room');
  expect(sections[0]?.unknownLimits).toHaveLength(1);
  const [fromMs, toMs] = sections[0]!.unknownLimits![0]!;
  const times = [backupMs, fromMs, ts, toMs, clock.wallMs()];
  expect(times).toEqual(times.toSorted());
  for (const { caveat } of [events, changes]) expect(caveat).toContain('has a gap from 2054-01-31');

  await node.cli('metric set room probe --unit °F');
  const converted = await record('room');
  expect(converted.sections[0]?.unknownLimits?.[0]?.[0]).toBeLessThan(backupMs);
  expect(reportHtml(converted)).toContain('the unit was changed');
});

it('keeps archived events when the leader is lost, and hides them from scoped queries [full]', async () => {
  const { node, all, site, until, record, flood, trimmed } = await withAlarm(3);
  const before = (await record('room')).alerts;
  await flood(1_100);
  await trimmed();
  const { username, password } = await node.json('user add clerk --device room');
  const query = 'SELECT event FROM "1h".lattice_alert_log';
  await until(() => expect(queryStore({ ...node.endpoints, username, password }, query)).rejects.toThrow('only these'));
  const leader = site();
  await all.find(({ dataDir }) => leader.config.dataDir.startsWith(dataDir))!.interrupt();
  await until(() => expect(site() === leader).toBe(false));
  await flood(1_100);
  await trimmed();
  await until(async () => expect((await record('room')).alerts).toEqual(before));
});
