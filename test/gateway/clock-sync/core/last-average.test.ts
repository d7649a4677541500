import { expect, it } from 'vitest';
import { Site, WALL_MS } from './site.ts';

function afterFirstAverage(walls: Record<string, number>) {
  const site = new Site(walls, { gammaMs: 1_000 });
  const { node, aheadMs } = site.get('a');
  const status = () => node.status(site.nowMs + aheadMs);
  site.lead('a', 1);
  while (status().kind === 'none') site.run(50);
  return { site, status, aheadMs };
}

it('reports the offsets, outliers and average of the last round', () => {
  const { site, status } = afterFirstAverage({ a: 300, b: -100, c: 9_000 });
  expect(status().lastAverage).toMatchObject({
    averageMs: expect.closeTo(-200, 0),
    clocks: [
      { name: 'b', offsetMs: expect.closeTo(-400, 0), isOutlier: false },
      { name: 'c', offsetMs: expect.closeTo(8_700, 0), isOutlier: true },
      { name: 'a', offsetMs: 0, isOutlier: false },
    ],
  });
  site.cut('c');
  site.run(5_000);
  expect(status().lastAverage).toMatchObject({
    averageMs: expect.closeTo(0, 0),
    clocks: [{ name: 'b' }, { name: 'a' }],
  });
});

it('reports no average if no majority agrees', () => {
  expect(afterFirstAverage({ a: 0, b: 2_000, c: 4_000 }).status().lastAverage).not.toHaveProperty('averageMs');
});

it('drops the average and its offsets once the master follows a reference', () => {
  const { site, status, aheadMs } = afterFirstAverage({ a: 0, b: 0 });
  site.run(5_000);
  site.do('a', { type: 'reference', atMs: site.nowMs + aheadMs, utcMs: WALL_MS + site.nowMs, uncertaintyMs: 1 });
  site.run(3_000);
  expect([status().kind, status().lastAverage, status().members[0]!.behindMs]).toEqual([
    'absolute',
    undefined,
    undefined,
  ]);
});
