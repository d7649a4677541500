import { describe, expect, it } from 'vitest';
import {
  type ClockMessage,
  decodeClockMessage,
  encodeClockMessage,
  type SavedClock,
} from '../../../../gateway/clock-sync/core/index.ts';
import { Site, spread, WALL_MS } from './site.ts';

describe('a site of clocks', () => {
  it('begins with the average of those that agree, within the first second', () => {
    const site = new Site({ a: 0, b: 6, c: 3, d: -3_600_000, e: 50_000 });
    site.lead('a', 1);
    site.run(1_000);
    expect(spread(site)).toBeLessThan(0.01);
    expect(site.at('a').ms).toBeCloseTo(WALL_MS + site.nowMs + 3, 1);
    expect(site.get('d').node.status(0).kind).toBe('relative');
  });

  it('uses the median when no majority agrees, and reports it', () => {
    const site = new Site({ a: 0, b: 60_000, c: -90_000 });
    site.lead('a', 1);
    site.run(1_000);
    expect(site.at('c').ms).toBeCloseTo(WALL_MS + site.nowMs, 1);
    expect(site.notes).toContainEqual(['a', 'disagreement']);
  });

  it('waits for a majority before it begins', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.cut('b');
    site.cut('c');
    site.lead('a', 1);
    site.run(30_000);
    expect(site.get('a').node.clock.kind).toBe('none');
  });

  it('keeps its time when a newly started leader with its own clock takes over', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.run(20_000);
    const offMs = site.at('b').ms - site.nowMs;
    site.add('a', -86_400_000);
    site.lead('a', 2);
    site.run(5_000);
    expect(site.at('a').ms - site.nowMs).toBeCloseTo(offMs, 1);
    expect(site.at('b').ms - site.nowMs).toBeCloseTo(offMs, 1);
    expect(site.get('b').node.clock.steps).toBe(1);
  });

  it.each([
    ['only at first', 0, 0.1],
    ['for good', 140, 71],
  ])('synchronises a restarted member whose probes are late %s', (_, laterDelayMs, spreadMsMax) => {
    const site = new Site({ a: 0, b: 1 });
    site.lead('a', 1);
    site.run(20_000);
    site.add('b', 0);
    site.lead('a', 1);
    site.probeDelayMs = 140;
    site.run(1_000);
    site.probeDelayMs = laterDelayMs;
    site.run(5_000);
    expect(site.get('b').node.clock).toMatchObject({ kind: 'relative', steps: 1 });
    expect(spread(site)).toBeLessThan(spreadMsMax);
  });

  it('keeps its time when a restarted leader takes over and its first probes are late', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.run(20_000);
    const offMs = site.at('b').ms - site.nowMs;
    site.add('a', 0);
    site.probeDelayMs = 140;
    site.lead('a', 2);
    site.run(1_000);
    site.probeDelayMs = 0;
    site.run(5_000);
    for (const name of ['a', 'b']) expect(site.at(name).ms - site.nowMs).toBeCloseTo(offMs, 1);
  });

  it('logs its first average on a slow network', () => {
    const site = new Site({ a: 0, b: 1 });
    site.probeDelayMs = 30;
    site.lead('a', 1);
    site.run(1_000);
    expect(site.notes).toContainEqual(['a', 'averaged']);
  });

  it('is set manually at its master, and offline members catch up later', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.run(5_000);
    const shownMs = WALL_MS + 3_600_000;
    site.do('a', { type: 'set', shownMs, uncertaintyMs: 0, kind: 'relative' });
    const setAtMs = site.nowMs;
    site.run(2_000);
    for (const name of ['a', 'b', 'c']) expect(site.at(name).ms).toBeCloseTo(shownMs + site.nowMs - setAtMs, 1);
    expect(site.notes.filter(([, kind]) => kind === 'set')).toHaveLength(3);
    // A later leader continues the count of manual time changes, so the members accept its `set` too.
    site.lead('b', 2);
    site.run(2_000);
    site.do('b', { type: 'set', shownMs: WALL_MS, uncertaintyMs: 0, kind: 'relative' });
    site.run(2_000);
    expect(site.at('c').ms).toBeLessThan(WALL_MS + 10_000);
  });

  it('follows a new leader before learning who leads', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.run(5_000);
    const members = ['a', 'b', 'c'];
    site.cut('a');
    site.do('b', { type: 'role', term: 2, isMaster: true, leader: 'b', members });
    site.run(2_000);
    expect(site.get('c').node.status(site.nowMs).master).toBe('b');
    expect(site.notes.map(([, kind]) => kind)).not.toContain('refused');
  });

  it('is followed by all when set manually before its first round', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.do('a', { type: 'set', shownMs: WALL_MS, uncertaintyMs: 0, kind: 'relative' });
    site.run(5_000);
    expect(site.get('b').node.clock.kind).toBe('relative');
    expect(spread(site)).toBeLessThan(0.01);
  });

  it('is set manually as a whole, regardless of its reference', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    const atMs = site.nowMs + site.get('a').aheadMs;
    site.do('a', { type: 'reference', atMs, utcMs: WALL_MS + site.nowMs, uncertaintyMs: 5 });
    site.lead('a', 1);
    site.run(5_000);
    site.do('a', { type: 'set', shownMs: site.at('a').ms + 3_600_000, uncertaintyMs: 0, kind: 'relative' });
    site.run(5_000);
    expect(spread(site)).toBeLessThan(0.1);
  });

  it('brings a member to the site time after a suspend', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.run(5_000);
    const offMs = site.at('a').ms - site.nowMs;
    site.sleep(['c'], 3_600_000);
    site.run(5_000);
    expect(site.at('a').ms - site.nowMs).toBeCloseTo(offMs, 1);
    expect(spread(site)).toBeLessThan(0.1);
  });

  it('resumes at the reference time after all were suspended', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    const hearReference = (): void => {
      const atMs = site.nowMs + site.get('a').aheadMs;
      site.do('a', { type: 'reference', atMs, utcMs: WALL_MS + site.nowMs, uncertaintyMs: 5 });
    };
    hearReference();
    site.lead('a', 1);
    site.run(5_000);
    site.sleep(['a', 'b', 'c'], 3_600_000);
    site.run(5_000);
    hearReference();
    site.run(5_000);
    for (const name of ['a', 'b', 'c']) expect(Math.abs(site.at(name).ms - WALL_MS - site.nowMs)).toBeLessThan(10);
  });

  it('follows and reports an external reference; without it, uncertainty grows to an alarm', () => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.do('a', {
      type: 'reference',
      atMs: site.nowMs + site.get('a').aheadMs,
      utcMs: WALL_MS + site.nowMs + 40,
      uncertaintyMs: 5,
    });
    site.lead('a', 1);
    site.run(2_000);
    expect(site.get('c').node.clock.kind).toBe('absolute');
    expect(Math.abs(site.at('c').ms - (WALL_MS + site.nowMs + 40))).toBeLessThan(6);
    expect(site.at('c').uncertaintyMs).toBeGreaterThan(5);
    site.run(600_000);
    expect(site.notes).toContainEqual(['c', 'uncertain']);
    expect(site.get('c').node.status(site.nowMs).isAlarmed).toBe(true);
  });

  it.each([7_200_000, -7_200_000])(
    'is stepped to a reference that it hears late, %i ms from its system clocks',
    (aheadMs) => {
      const site = new Site({ a: 0, b: 1, c: 2 });
      site.lead('a', 1);
      site.run(5_000);
      const atMs = site.nowMs + site.get('a').aheadMs;
      site.do('a', { type: 'reference', atMs, utcMs: WALL_MS + site.nowMs + aheadMs, uncertaintyMs: 5 });
      site.run(20_000);
      for (const name of ['a', 'b', 'c']) {
        expect(Math.abs(site.at(name).ms - WALL_MS - site.nowMs - aheadMs)).toBeLessThan(10);
        expect(site.get(name).node.clock.kind).toBe('absolute');
      }
      expect(site.causes('b')).toEqual(['first', 'reference']);
    },
  );

  it('slews a member that kept running while the others restarted and stepped to the reference', () => {
    const site = new Site({ a: 68, b: 68, c: 68 });
    site.lead('a', 1);
    site.run(5_000);
    site.cut('c');
    for (const name of ['a', 'b']) site.add(name, -30_000);
    site.lead('a', 2);
    site.run(5_000);
    const atMs = site.nowMs + site.get('a').aheadMs;
    site.do('a', { type: 'reference', atMs, utcMs: WALL_MS + site.nowMs, uncertaintyMs: 5 });
    site.run(2_000);
    expect(site.causes('b').at(-1)).toBe('reference');
    site.reconnect('c');
    site.run(5_000);
    expect(site.get('c').node.clock.kind).toBe('absolute');
    expect(site.causes('c')).toEqual(['first']);
  });

  it('keeps its frequency over a restart', () => {
    const saved: SavedClock = { version: 1, frequencyPpm: 42, isSettled: true };
    const site = new Site({ a: 0 });
    expect(site.add('b', 0, saved).node.clock.frequencyPpm).toBeCloseTo(42, 6);
    site.lead('a', 1);
    site.run(130_000);
    expect(site.saved.get('b')?.frequencyPpm).toBeCloseTo(0, 3);
  });
});

describe('a node rejects', () => {
  const adjust = (more: Partial<ClockMessage & { type: 'adjust' }> = {}): ClockMessage => ({
    type: 'adjust',
    isPinned: false,
    term: 1,
    round: 1_000,
    boot: 'none',
    epoch: 'one',
    isSettled: false,
    stepCount: 0,
    target: { atMs: 0, shownMs: 0, rate: 1 },
    quality: { kind: 'relative', uncertaintyMs: 0, growthPpm: 0, wanderPpmPerS: 0 },
    ...more,
  });

  it.each([
    ['malformed', 'a', () => undefined],
    ['unknownSender', 'x', (boot: string) => adjust({ boot })],
    ['staleTerm', 'a', (boot: string) => adjust({ boot, term: 0 })],
    ['staleRound', 'a', (boot: string) => adjust({ boot, round: 1 })],
    ['otherLife', 'a', () => adjust()],
    ['notLeader', 'c', (boot: string) => adjust({ boot })],
    ['staleTerm', 'a', (boot: string) => ({ ...reportOf(boot), term: 9 })],
  ] as const)('%s, from %s: counted and told, and the clock goes on', (reason, from, messageOf) => {
    const site = new Site({ a: 0, b: 1, c: 2 });
    site.lead('a', 1);
    site.run(3_000);
    const before = site.get('b').node.clock.stretch;
    const { boot } = site.get('b');
    site.do('b', { type: 'message', from, message: messageOf(boot) });
    expect(site.get('b').node.status(site.nowMs).refused[reason]).toBe(1);
    expect(site.notes.at(-1)).toEqual(['b', 'refused']);
    expect(site.get('b').node.clock.stretch).toEqual(before);
  });

  it('a malformed message', () => {
    const nonsense = [
      'no json',
      '{}',
      JSON.stringify({ ...adjust(), target: { atMs: 0, shownMs: 0, rate: 2 } }),
      JSON.stringify({ ...adjust(), target: { atMs: 0, shownMs: null, rate: 1 } }),
      JSON.stringify({ ...adjust(), quality: { kind: 'relative', uncertaintyMs: -1, growthPpm: 0, wanderPpmPerS: 0 } }),
      JSON.stringify({ ...adjust(), target: { atMs: 0, shownMs: 1e300, rate: 1 } }),
    ];
    for (const text of nonsense) expect(decodeClockMessage(Buffer.from(text))).toBeUndefined();
    expect(decodeClockMessage(encodeClockMessage(adjust()))).toEqual(adjust());
  });

  function reportOf(boot: string): ClockMessage {
    const stretch = { atMs: 0, shownMs: 0, rate: 1, slew: 0, slewUntilMs: 0 };
    return {
      type: 'report',
      system: { aheadMs: 0, isSuspect: true },
      isPinned: false,
      term: 1,
      round: 1,
      boot,
      stretch,
      kind: 'relative',
      uncertaintyMs: 0,
      followedTerm: 1,
    };
  }
});
