import { expect, it } from 'vitest';
import { Site, WALL_MS } from './site.ts';

function stableSite(forMs = 20_000) {
  const site = new Site({ a: 0, b: 1, c: 2 }, { probesPerRound: 5, stableBackoff: 5 });
  site.lead('a', 1);
  site.run(forMs);
  return site;
}

function probesPerS(site: Site) {
  site.probes = 0;
  site.run(40_000);
  return site.probes / 40;
}

it('probes stable clocks rarely, and often while a member is silent', () => {
  const site = stableSite();
  expect(probesPerS(site)).toBe(2);
  site.cut('c');
  site.run(6_000);
  expect(probesPerS(site)).toBe(10);
  site.reconnect('c');
  site.run(10_000);
  expect(probesPerS(site)).toBe(2);
});

const PHASES_MS = [0, 600, 1_200, 1_800, 2_400, 3_000, 3_600, 4_200, 4_800].map((ms) => 20_000 + ms);

it.each(PHASES_MS)('follows corrected system clocks of members within four seconds (at %i ms)', (atMs) => {
  const site = stableSite(atMs);
  for (const name of ['b', 'c']) site.setSystem(name, 3_600_000);
  site.run(4_000);
  expect(site.errorsS()).toEqual([3_600, 3_600, 3_600]);
});

it.each(PHASES_MS)("passes on an operator's time within a round (at %i ms)", (atMs) => {
  const site = stableSite(atMs);
  site.do('a', { type: 'set', shownMs: WALL_MS + site.nowMs + 60_000, uncertaintyMs: 0, kind: 'relative' });
  site.run(1_100);
  expect(site.errorsS()).toEqual([60, 60, 60]);
});

it.each(PHASES_MS)('synchronizes a restarted or new member within two seconds (at %i ms)', (atMs) => {
  for (const name of ['c', 'd']) {
    const site = stableSite(atMs);
    site.add(name, -60_000);
    site.lead('a', 1);
    site.run(2_000);
    expect(new Set(site.errorsS())).toEqual(new Set([0]));
  }
});
