import { describe, expect, it } from 'vitest';
import { Site, WALL_MS } from './site.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const WRONG = { '3 hours behind': -3 * HOUR_MS, 'in 1970': -WALL_MS, 'a year ahead': YEAR_MS };
const NO_DOUBT = [undefined, undefined, undefined];
/** The gateways' share of the 15 s in which a site must follow a corrected system clock. The brokers need the rest. */
const FOLLOWS_WITHIN_MS = 5_000;

function running(walls: Record<string, number>): Site {
  const site = new Site(walls);
  site.lead('a', 1);
  site.run(5_000);
  return site;
}

/** Restarts every member from its saved state, with these system clock offsets. */
function restart(site: Site, walls: Record<string, number>, term = 2): void {
  for (const [name, offMs] of Object.entries(walls)) site.add(name, offMs, site.saved.get(name));
  site.lead('a', term);
  site.run(10_000);
}

function setByOperator(site: Site, leader: string, offMs: number, isSystemTime = false): void {
  const shownMs = WALL_MS + site.nowMs + offMs;
  site.do(leader, { type: 'set', shownMs, uncertaintyMs: 0, kind: 'relative', isSystemTime });
  site.run(20_000);
}

describe.each(Object.entries(WRONG))('with a system clock %s', (_, wrongMs) => {
  it('one node follows its correction', () => {
    const site = running({ a: wrongMs });
    site.setSystem('a', 0);
    site.run(FOLLOWS_WITHIN_MS);
    expect(site.errorsS()).toEqual([0]);
    expect(site.steps.at(-1)?.[1]).toMatchObject({ cause: 'correction', byMs: expect.closeTo(-wrongMs, 0) });
    expect(site.doubts()).toEqual([undefined]);
  });

  it('three nodes step once, when they are corrected one after the other', () => {
    const site = running({ a: wrongMs, b: wrongMs + 60_000, c: wrongMs + 900_000 });
    site.setSystem('c', 0);
    site.run(20_000);
    site.setSystem('b', 30);
    site.run(FOLLOWS_WITHIN_MS);
    expect(site.errorsS()).toEqual([0, 0, 0]);
    site.setSystem('a', -20);
    site.run(20_000);
    for (const name of ['a', 'b', 'c']) expect(site.causes(name)).toEqual(['first', 'correction']);
    expect(site.doubts()).toEqual(NO_DOUBT);
  });

  it.each(['a', 'b'])('%s alone does not move a site of three that a leads', (name) => {
    const site = running({ a: 0, b: 1, c: 2 });
    site.setSystem(name, wrongMs);
    site.run(30_000);
    expect(site.errorsS()).toEqual([0, 0, 0]);
    expect(site.doubts()).toEqual(NO_DOUBT);
    site.cut('c');
    site.run(30_000);
    expect(site.errorsS()).toEqual([0, 0, 0]);
  });

  it('a first node is outvoted by two that join it', () => {
    const site = running({ a: wrongMs });
    site.add('b', 0);
    site.add('c', 0);
    site.lead('a', 1);
    site.run(10_000);
    expect(site.errorsS()).toEqual([0, 0, 0]);
  });

  it('a restart after the correction raises no alarm', () => {
    const site = running({ a: wrongMs });
    site.setSystem('a', 0);
    site.run(FOLLOWS_WITHIN_MS);
    restart(site, { a: 0 });
    expect(site.doubts()).toEqual([undefined]);
  });

  it('a correction while the node is stopped raises no alarm', () => {
    const site = running({ a: wrongMs });
    restart(site, { a: 0 });
    expect(site.doubts()).toEqual([undefined]);
  });
});

describe('a site of two', () => {
  it('stays and reports it while its clocks disagree, and follows once they agree', () => {
    const site = running({ a: -3 * HOUR_MS, b: -3 * HOUR_MS });
    site.setSystem('a', 0);
    site.run(30_000);
    expect(site.errorsS()).toEqual([-10_800, -10_800]);
    expect(site.doubts()).toEqual(['disagrees', 'disagrees']);
    site.setSystem('b', 0);
    site.run(FOLLOWS_WITHIN_MS);
    expect(site.errorsS()).toEqual([0, 0]);
  });

  it('follows one clock while the other node is offline', () => {
    const site = running({ a: YEAR_MS, b: YEAR_MS });
    site.cut('b');
    site.setSystem('a', 0);
    site.run(15_000);
    expect(site.errorsS()[0]).toBe(0);
  });

  it.each([YEAR_MS, -WALL_MS])('does not start halfway to a clock that is off by %i ms', (wrongMs) => {
    expect(running({ a: wrongMs, b: 0 }).errorsS()).toEqual([0, 0]);
  });
});

describe('a site that does not know the time', () => {
  it('reports it in 1970', () => {
    expect(running({ a: -WALL_MS, b: -WALL_MS }).doubts()).toEqual(['implausible', 'implausible']);
  });

  it('reports it when behind its last recorded time, across restarts, until its clock is set', () => {
    const site = running({ a: 0 });
    restart(site, { a: -3 * HOUR_MS });
    expect(site.doubts()).toEqual(['behind']);
    restart(site, { a: -3 * HOUR_MS }, 3);
    expect(site.doubts()).toEqual(['behind']);
    site.setSystem('a', 0);
    site.run(FOLLOWS_WITHIN_MS);
    expect([site.errorsS(), site.doubts()]).toEqual([[0], [undefined]]);
  });

  it('trusts an operator who confirms a clock that is behind the record', () => {
    const site = running({ a: HOUR_MS, b: HOUR_MS, c: HOUR_MS });
    restart(site, { a: 0, b: 0, c: 0 });
    expect(site.doubts()).toEqual(['behind', 'behind', 'behind']);
    setByOperator(site, 'a', 0, true);
    expect(site.doubts()).toEqual(NO_DOUBT);
  });

  it('keeps a running time when two of three nodes reboot behind their records', () => {
    const site = running({ a: 0, b: 0, c: 0 });
    restart(site, { a: -3 * HOUR_MS, b: -3 * HOUR_MS });
    expect([site.errorsS(), site.doubts()]).toEqual([[0, 0, 0], NO_DOUBT]);
  });

  it('reports the steps of a system clock that stands in for mesh time', () => {
    const site = new Site({ a: -3 * HOUR_MS });
    site.setSystem('a', 0);
    site.lead('a', 1);
    site.run(2_000);
    expect(site.steps.map(([, { cause, byMs }]) => [cause, Math.round(byMs)])).toEqual([
      ['correction', 3 * HOUR_MS],
      ['first', 0],
    ]);
  });
});

describe('a time that an operator set', () => {
  it('stays over a change of leader and a restart, until it is set to the system clock', () => {
    const site = running({ a: 0, b: 1, c: 2 });
    setByOperator(site, 'a', -HOUR_MS);
    site.lead('b', 2);
    site.run(20_000);
    expect([site.errorsS(), site.doubts()]).toEqual([[-3_600, -3_600, -3_600], NO_DOUBT]);
    restart(site, { a: 0 }, 3);
    expect(site.errorsS()).toEqual([-3_600, -3_600, -3_600]);
    restart(site, { a: 0, b: 1, c: 2 }, 4);
    expect([site.errorsS(), site.doubts()]).toEqual([[-3_600, -3_600, -3_600], NO_DOUBT]);
    setByOperator(site, 'a', 0, true);
    for (const name of ['a', 'b']) site.setSystem(name, 60_000);
    site.run(FOLLOWS_WITHIN_MS);
    expect(site.errorsS()).toEqual([60, 60, 60]);
  });

  it('stays when the system clock is corrected later, and over a restart after that', () => {
    const site = running({ a: -WALL_MS });
    setByOperator(site, 'a', 30_000);
    site.setSystem('a', 0);
    site.run(10_000);
    restart(site, { a: 0 });
    expect(site.errorsS()).toEqual([30]);
  });

  it('is not added to a system clock that was corrected while the node was stopped', () => {
    const site = running({ a: -3 * HOUR_MS });
    setByOperator(site, 'a', 0);
    restart(site, { a: 0 });
    expect(site.errorsS()).toEqual([0]);
  });
});
