import { expect, it, vi } from 'vitest';
import { systemClock, VirtualClock } from '../../../../../core/base/time/index.ts';
import { outputOf, storeTargetSchema } from '../../../../../core/clients/store-client/index.ts';
import type { Item } from '../../../../../core/hub/state.ts';
import type { Point } from '../../../../../core/protocol/index.ts';
import { openTargets } from '../../../../../gateway/features/consumption/index.ts';
import { SiteConsumption } from '../../../../../gateway/features/hub/grafana/site-consumption.ts';
import { SiteList } from '../../../../../gateway/features/hub/grafana/site-list.ts';
import type { DescribedSite } from '../../../../../gateway/features/hub/grafana/task.ts';
import { createStore, type WriteResult } from '../../../../../gateway/outputs/index.ts';
import { cleanup } from '../../../../broker/support/harness.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../../../../store/servers.ts';

const DAY_MS = 86_400_000;
const { signal } = new AbortController();

function siteWith(count: number, label: string, metric = 'temperature'): DescribedSite {
  const item: Item<'device'> = { state: 'online', staleAfterMs: 1, label, types: { [metric]: 'number' } };
  const devices = new Map(Array.from({ length: count }, (_, at) => [`d${at}`, item]));
  return {
    revision: label,
    quota: { seriesMax: 10, valuesPerDayMax: 1_000 },
    descriptions: () => ({ timeZone: 'UTC', devices }),
  };
}

it.each([
  ['influx', 170],
  ['victoriametrics', 33],
])('limits what changing labels store on %s, and catches up later', async (driver, pointsMax) => {
  const [clock, points] = [new VirtualClock(), [] as Point[]];
  const write = async (more: readonly Point[]) => ({ written: points.push(...more), rejected: [] }) as WriteResult;
  const descriptor = outputOf(storeTargetSchema.parse({ driver, url: 'http://store.invalid' }));
  const list = new SiteList('shop', { store: { write }, descriptor }, clock);
  await list.update(siteWith(30, 'first'), signal);
  await list.update({ ...siteWith(30, 'first'), revision: 'after an alert' }, signal);
  expect(points).toHaveLength(11);
  const errors = new Set();
  for (let at = 0; at < 96; at++) {
    clock.advance(DAY_MS / 96);
    await list.update(siteWith(30, `label ${at}`), signal).catch(({ message }) => errors.add(message));
  }
  expect([...errors]).toEqual([expect.stringContaining('quota')]);
  expect(points.length).toBeLessThanOrEqual(pointsMax);
  clock.advance(15 * DAY_MS);
  await list.update(siteWith(30, 'last'), signal);
  expect(Object.values({ ...points.at(-2)?.tags, ...points.at(-2)?.fields })).toContain('last');
});

it('queries nothing more for a site without counters, and limits the quarter hours of one with them', async () => {
  const server = await startEmbedded();
  const config = storeTargetSchema.parse({ url: server.url, username: USERNAME, password: PASSWORD });
  const [store, clock] = [createStore(config, { clock: systemClock }), new VirtualClock()];
  cleanup(() => store.close().then(server.stop));
  await store.ensureDatabase();
  await store.write(
    [1_000, 999, 998, 2, 1].map((days) => ({
      measurement: 'reading',
      tags: { site: 'shop', device: 'd0' },
      fields: { energy: 2_000 - days },
      timeNs: BigInt(Date.now() - days * DAY_MS) * 1_000_000n,
    })),
  );
  const open = vi.fn(() => ({ stores: openTargets(config, { site: 'shop', clock: systemClock, signal }), copies: [] }));
  const task = new SiteConsumption('shop', open, clock);
  for (const label of ['a', 'a', 'b']) {
    clock.advance(DAY_MS);
    await task.update(siteWith(1, label), signal);
  }
  expect(open).toHaveBeenCalledTimes(1);
  for (const label of ['c', 'd'])
    await expect(task.update(siteWith(1, label, 'energy'), signal)).rejects.toThrow('quota');
  expect(open).toHaveBeenCalledTimes(2);
  const [series] = await store.query('SELECT count(amount) FROM lattice_consumption');
  expect(series?.values[0]?.[1]).toBeLessThan(2_200);
});
