import { gunzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../../core/base/time/units.ts';
import { SECTION } from '../../../../../core/hub/sections.ts';
import { HUB } from '../../../../../core/operations/hub.ts';
import type { Point } from '../../../../../core/protocol/index.ts';
import { Archive } from '../../../../../gateway/archive/archive.ts';
import { Deletions } from '../../../../../gateway/features/hub/deletions/deletions.ts';
import type { Edit } from '../../../../../gateway/features/hub/deletions/pages.ts';
import type { EditsReceiver } from '../../../../../gateway/features/hub/history/receiver.ts';
import type { Hub } from '../../../../../gateway/features/hub/hub.ts';
import type { Guard } from '../../../../../gateway/features/hub/readings/guard.ts';
import type { ReadingsReceiver } from '../../../../../gateway/features/hub/readings/receiver.ts';
import type { Sender } from '../../../../../gateway/features/hub/receiver.ts';
import { Monitor } from '../../../../../gateway/outputs/victoria/monitor.ts';
import { cleanup } from '../../../../broker/support/harness.ts';
import { startGroup } from '../../../../store/group/stores.ts';
import { PASSWORD, startEmbedded, startInfluxd, startVictoriaMetrics, USERNAME } from '../../../../store/servers.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startHub } from '../../../../support/hub.ts';
import { describeWithPeers } from '../../../../support/peers.ts';
import { linesOf, reading, START_MS } from '../history/pair.ts';

const POINTS = [
  ...[0, 1, 2].map((at) => reading('a', START_MS + at * HOUR_MS, { t: at, h: 50 })),
  reading('b', START_MS, { t: 9, note_text: 'a "b"' }),
];
const ALL = { kind: 'delete', devices: ['a', 'b'], fromMs: -9e12, toMs: 9e12 } satisfies Partial<Edit>;

/** A hub with POINTS, and the changes that a site can make to them. */
async function hubOn(server: { url: string; stop(): Promise<unknown> }, more: object = {}) {
  cleanup(() => server.stop());
  const store = { url: server.url, database: 'hub', username: USERNAME, password: PASSWORD, ...more };
  const { site, invite, call } = await startHub({ config: { store } });
  await Promise.all([eventually(() => invite('shop')), site.store.ensureDatabase()]);
  const { receiver, parts } = site.features.get('hub')!.current as Hub;
  const [{ writer }, { rewrite }] = [
    receiver(SECTION.live) as ReadingsReceiver,
    receiver(SECTION.edits) as EditsReceiver,
  ];
  const from: Sender = { site: 'shop', node: 'n', id: '', quota: {} };
  const [guard, archive] = [writer.guardOf?.(from) as Guard, new Archive(site.config.store, site)];
  cleanup(() => archive.close());
  const read = (series = {}) => archive.read({ tags: { site: ['shop'] }, ...series }, [0, 9e12]);
  const [isNumeric, atMs] = [Boolean(archive.victoria), Date.now()];
  await writer.write(from, POINTS);
  return {
    site,
    from,
    guard,
    archive,
    read,
    call,
    deletions: parts.find((part) => part instanceof Deletions) as Deletions,
    write: (...points: Point[]) => writer.write(from, points),
    edit: (id: string, given: Partial<Edit>) =>
      rewrite(from, async (inEach, signal) => {
        const edit = { atMs, ...given } as Edit;
        if (await guard.beforeEdit(id, edit, signal)) await inEach((editor) => editor.apply('shop', edit, signal));
      }),
    prune: (count: number) =>
      rewrite(from, async (inEach, signal) => {
        // VictoriaMetrics returns its series in any order.
        const sorted = (await read()).sort(
          (a, b) => a.tags['device']!.localeCompare(b.tags['device']!) || Number(a.timeNs - b.timeNs),
        );
        const gone = await guard.beforeRemove(sorted.slice(0, count));
        if (gone.length > 0) await inEach((editor) => editor.remove('shop', gone, signal));
      }),
    undoAll: async () => (await call(HUB.undo, { site: 'shop', since: '1d' })).undone,
    holds: async (points: Point[]) => expect(linesOf(await read(), isNumeric)).toEqual(linesOf(points, isNumeric)),
  };
}
type TestHub = Awaited<ReturnType<typeof hubOn>>;

async function undoesEverything(hub: TestHub): Promise<void> {
  for (const t of [70, 71]) await hub.write(reading('a', START_MS, { t }));
  await hub.prune(1);
  await hub.edit('1', { ...ALL, value: 1 });
  await hub.write(POINTS[0] as Point);
  await hub.edit('2', { kind: 'merge', from: 'a', to: 'b' });
  expect(await hub.read()).toHaveLength(4);
  await hub.edit('3', ALL);
  await hub.holds([]);
  await expect(hub.call(HUB.undo, { id: hub.deletions.list()[1]?.id })).rejects.toThrow(/Undo \w+ first/);
  const undone = await hub.undoAll();
  expect(undone.map(({ kind }) => kind)).toEqual(['delete', 'merge', 'delete', 'correction']);
  expect(undone.map(({ restored }) => restored)).toEqual(undone.map(({ readings }) => readings));
  await hub.holds(POINTS);

  const later = vi.spyOn(hub.site.clock, 'wallMs').mockReturnValue(Date.now() + 31 * DAY_MS);
  vi.spyOn(hub.site.meshTime.trust, 'doubt').mockReturnValue(undefined);
  await hub.deletions.sweep().finally(() => later.mockRestore());
  expect([hub.deletions.list(), await hub.read({ measurement: 'lattice_hub_kept' })]).toEqual([[], []]);

  // The site resends the deletion that the hub has undone, and then its own edited readings. Neither may change the restored POINTS.
  await hub.edit('3', ALL);
  await hub.prune(9);
  const receipt = await hub.write(reading('a', START_MS, { t: 70 }), reading('b', START_MS + HOUR_MS, { h: 50 }));
  expect(receipt).toMatchObject({ rejected: 0 });
  await hub.holds(POINTS);
  expect(hub.guard.shared()).toEqual([[START_MS, START_MS + 3 * HOUR_MS]]);
}

async function undoesRollups(hub: TestHub): Promise<void> {
  const fields = { t_sum: 6, t_count: 2n, t_min: 1, t_max: 5, t_last: 5 };
  const rollup = (device: string, days: number, more = {}): Point => ({
    measurement: 'reading',
    tags: { site: 'shop', device },
    fields: { ...fields, ...more },
    timeNs: BigInt(START_MS - days * DAY_MS) * 1_000_000n,
  });
  const rollups = [rollup('x', 90), rollup('x', 91), rollup('y', 90, { t_sum: 7 })];
  const { signal } = new AbortController();
  for (const policy of ['1m', '1h']) {
    await hub.site.store.query(`CREATE RETENTION POLICY "${policy}" ON hub DURATION INF REPLICATION 1`).catch(() => {});
    await hub.archive.writeTo(rollups, { policy, signal });
  }
  // Three late readings arrive for a period whose two original readings have expired, and their rollup overwrites the original rollup. The
  // undo below must restore the original.
  const floor = vi.spyOn(Archive.prototype, 'floorMs').mockResolvedValue(START_MS - 60 * DAY_MS);
  onTestFinished(() => floor.mockRestore());
  await hub.write(...[1, 2, 3].map((ms) => reading('x', START_MS - 91 * DAY_MS + ms, { t: 0 })));
  for (const policy of ['1m', '1h'])
    await hub.archive.writeTo([rollup('x', 91, { t_sum: 0, t_count: 3n })], { policy, signal });
  await hub.edit('4', { kind: 'merge', from: 'x', to: 'y' });
  await hub.edit('5', { ...ALL, devices: ['y'] });
  const lines = async (policy: string) =>
    linesOf(await hub.read({ policy, tags: { site: ['shop'], device: ['x', 'y'] } }));
  expect(await lines('1h')).toEqual([]);
  await hub.undoAll();
  for (const policy of ['1m', '1h']) expect(await lines(policy)).toEqual(linesOf(rollups));
  await hub.holds(POINTS);
}

describe('on the embedded store', () => {
  it('undoes every kind of removal, and keeps the result', async () => {
    const hub = await hubOn(await startEmbedded());
    await undoesEverything(hub);
    await undoesRollups(hub);
  });

  it('does so in a group [full]', async () => {
    const { urls, stop } = await startGroup(3);
    const group = { members: urls.map((url, at) => ({ name: `s${at + 1}`, url })), copies: 2 };
    const hub = await hubOn({ url: urls[0] as string, stop }, { group });
    await undoesEverything(hub);
    await undoesRollups(hub);
  });

  it('restores only the values of one deletion, under the present name', async () => {
    const hub = await hubOn(await startEmbedded());
    await hub.edit('1', { ...ALL, value: 1 });
    await hub.edit('2', { ...ALL, metrics: ['h', 't', 'note'] });
    await hub.edit('3', { kind: 'rename', from: 'a', to: 'c' });
    await hub.call(HUB.undo, { id: hub.deletions.list().at(-1)?.id });
    await hub.prune(9);
    await hub.holds([reading('c', START_MS + HOUR_MS, { t: 1 })]);
  });

  it('encrypts the copy, and reads it after a key rotation', async () => {
    const hub = await hubOn(await startEmbedded());
    await hub.edit('1', ALL);
    const chunks = await hub.read({ measurement: 'lattice_hub_kept' });
    expect(chunks).not.toEqual([]);
    for (const { fields } of chunks)
      expect(() => gunzipSync(Buffer.from(String(fields['data']).split('.')[2]!, 'base64url'))).toThrow();
    const [{ config }, { id }] = [hub.site, hub.deletions.list()[0]!];
    const previousSiteKeys = [{ siteKey: config.siteKey, replacedMs: Date.now() }];
    config.siteKey = 'another key of the hub';
    expect(await hub.call(HUB.undo, { id })).toMatchObject({ undone: [{ restored: 0 }] });
    config.previousSiteKeys = previousSiteKeys;
    await hub.call(HUB.undo, { id });
    await hub.holds(POINTS);
  });

  it('makes a change wait for room, and keeps nothing for live or repeated readings', async () => {
    const hub = await hubOn(await startEmbedded());
    await hub.write(...POINTS);
    expect(hub.deletions.list()).toEqual([]);
    hub.from.quota = { valuesPerDayMax: 1 };
    await expect(hub.edit('1', ALL)).rejects.toThrow('--values-per-day-max');
    expect(hub.deletions.findings()).toMatchObject([{ code: 'HUB_OVER_QUOTA' }]);
    await hub.holds(POINTS);
    hub.from.quota = {};
    await hub.edit('1', ALL);
    expect([hub.deletions.findings(), hub.deletions.list()]).toMatchObject([[], [{ readings: 4 }]]);
    const queries = vi.spyOn(Archive.prototype, 'days');
    onTestFinished(() => queries.mockRestore());
    await hub.write(reading('a', Date.now(), { t: 1 }));
    expect(queries).not.toHaveBeenCalled();
  });
});

describeWithPeers('on InfluxDB [full]', ['influxd'], () => {
  it('undoes every kind of removal, and keeps the result', async () => {
    const hub = await hubOn(await startInfluxd(), { driver: 'influx' });
    await undoesEverything(hub);
    await undoesRollups(hub);
  });
});

describeWithPeers('on VictoriaMetrics', ['victoria-metrics'], () => {
  it('undoes every kind of removal, and keeps the result [full]', async () => {
    const server = await startVictoriaMetrics();
    // Forces VictoriaMetrics to flush often, so that the test need not wait for its periodic flush after each change to the data.
    const timer = setInterval(() => fetch(`${server.url}/internal/force_flush`).catch(() => {}), 300);
    onTestFinished(() => void [clearInterval(timer), vi.restoreAllMocks()]);
    for (const name of ['check', 'current'] as const) {
      const original = Monitor.prototype[name];
      vi.spyOn(Monitor.prototype, name).mockImplementation(async function (this: Monitor, signal) {
        return { ...(await original.call(this, signal)), flushMs: 2_000 };
      });
    }
    await undoesEverything(await hubOn(server, { driver: 'victoriametrics' }));
  });
});
