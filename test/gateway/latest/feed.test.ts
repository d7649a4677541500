import { pino } from 'pino';
import { describe, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { DeviceEntry } from '../../../gateway/devices/registry/index.ts';
import type { Move } from '../../../gateway/edits/index.ts';
import { LatestFeed, type Policy, type RulesState, type Subscriber } from '../../../gateway/latest/index.ts';
import { Waiting } from '../../../gateway/latest/waiting.ts';
import { FLAGS, SeriesTable } from '../../../gateway/series/index.ts';
import { batchOf } from '../series/batch-of.ts';

const S = 1_000;
const SHARD = 2;
const LIVE_ONLY: Policy = { lateMs: 3 * S, holdMs: S, gainMs: 200, caughtUpMs: 3 * S, lagMsMax: 30 * S };
const WITH_OLD: Policy = {
  lateMs: 60 * S,
  holdMs: 2 * S,
  gainMs: 2 * S,
  caughtUpMs: 2 * S,
  lagMsMax: 300 * S,
  old: { holdMs: 60 * S, backfillMsMax: 60 * S },
};

function start(policy: Policy, overrides: Partial<Subscriber> = {}) {
  const clock = new VirtualClock(Date.parse('2027-01-15T12:00:00Z'));
  const table = new SeriesTable();
  const entries = new Map<string, DeviceEntry>();
  const errors: string[] = [];
  const log = pino({}, { write: (line) => errors.push(line) });
  const feed = new LatestFeed({ site: 'home', clock, entryOf: (device) => entries.get(device), log });
  const state = { rules: 'current' as RulesState };
  const seen: [device: string, level: unknown][] = [];
  const subscription = feed.subscribe({
    policy,
    rules: () => state.rules,
    nowMs: () => clock.wallMs(),
    track: () => 'matters',
    read: ({ batch, index }) => ({ level: batch.value(index, 0) }),
    evaluate: (device, { metrics }) => 'level' in metrics && seen.push([device, metrics.level]),
    correct: () => {},
    ...overrides,
  });
  /** A reading that any gateway receives. */
  const store = (device: string, level: number) =>
    entries.set(device, { device, metrics: { level }, lastSeenMs: clock.wallMs() } as DeviceEntry);
  const send = (device: string, level: number, { ageMs = 0, waitedMs = 0, flags = +FLAGS.fed, site = 'home' } = {}) => {
    const receivedMs = clock.wallMs() - waitedMs;
    const reading = { site, device, boot: undefined, seq: 1, tsMs: receivedMs - ageMs, metrics: { level } };
    const batch = batchOf([{ ...reading, timeQuality: 'sync' }], table, flags);
    [batch.receivedMs[0], batch.shard[0]] = [receivedMs, SHARD];
    entries.set(device, { device, metrics: { level }, lastSeenMs: receivedMs } as DeviceEntry);
    feed.note(batch, 0);
  };
  const rename = (from: string, to: string) => {
    if (entries.has(from)) entries.set(to, { ...entries.get(from), device: to });
    entries.delete(from);
    feed.onEdit({ kind: 'moveSeen', move: { kind: 'rename', from, to } as Move });
  };
  return { clock, feed, state, seen, entries, errors, store, send, rename, subscription };
}

describe.each([
  ['live readings only', LIVE_ONLY, 20 * S],
  ['old readings too', WITH_OLD, 200 * S],
])('a subscriber to %s', (_, policy, ageMs) => {
  it('gets a timely reading of its site at once, without a timer', () => {
    const { clock, seen, send } = start(policy);
    const setTimer = vi.spyOn(clock, 'setTimer');
    send('tank', 1);
    send('tank', 2, { site: 'other' });
    expect([seen, setTimer.mock.calls]).toEqual([[['tank', 1]], []]);
  });

  it.each([{ rules: () => 'none' as const }, { watches: () => false }])('costs no clock call with %o', (idle) => {
    const [nowMs, track] = [vi.fn(), vi.fn()];
    start(policy, { ...idle, nowMs, track }).send('tank', 1);
    expect([nowMs.mock.calls, track.mock.calls]).toEqual([[], []]);
  });

  it('gets only the newest reading of a backlog that outlasts the hold', () => {
    const { clock, seen, send } = start(policy);
    for (let level = 0; level < 5; level++) {
      send('tank', level, { ageMs: ageMs - level * 3 * S });
      clock.advance(policy.holdMs / 2);
    }
    expect(seen).toEqual([]);
    clock.advance(policy.holdMs / 2);
    expect(seen).toEqual([['tank', 4]]);
  });

  it('holds a reading for as long when the wall clock steps', () => {
    const { clock, seen, send } = start(policy);
    send('tank', 1, { ageMs });
    clock.setWallMs(clock.wallMs() + 3_600 * S);
    clock.advance(policy.holdMs / 2);
    expect(seen).toEqual([]);
  });

  it.each([
    ['gets a held value after its shard has moved', undefined, [['tank', 1]]],
    ['does not get a held value that the next owner has seen replaced', 0, []],
  ])('%s', (_, level, expected) => {
    const { clock, feed, seen, send, store } = start(policy);
    send('tank', 1, { ageMs });
    feed.forget(new Set([SHARD]));
    clock.advance(policy.holdMs / 2);
    if (level !== undefined) store('tank', level);
    clock.advance(5 * S);
    expect(seen).toEqual(expected);
  });

  it('gets a held value under its new name', () => {
    const { clock, seen, send, rename } = start(policy);
    send('tank', 1, { ageMs });
    rename('tank', 'butt');
    clock.advance(70 * S);
    expect(seen).toEqual([['butt', 1]]);
  });

  it('gets a held value that a rename has lost from the live state', () => {
    const { clock, seen, entries, send, rename } = start(policy, { settleMs: () => 3 * S });
    send('tank', 1, { ageMs });
    entries.set('tank', { device: 'tank', metrics: { level: 0 }, lastSeenMs: 0 } as DeviceEntry);
    rename('tank', 'butt');
    clock.advance(70 * S);
    expect(seen).toEqual([['butt', 1]]);
  });

  it.each(['remove', 'delete'] as const)('does not get a held value after a %s', (kind) => {
    const { clock, feed, seen, send } = start(policy);
    send('tank', 1, { ageMs });
    const entry = { device: 'tank', metrics: { level: 0 } } as DeviceEntry;
    feed.onEdit({ kind, site: 'home', device: 'tank', entry, isDeleted: (_, value) => value === 1 });
    clock.advance(70 * S);
    expect(seen).toEqual([]);
  });

  it('gets a held value once when the gateway stops', () => {
    const { clock, feed, seen, send } = start(policy);
    send('tank', 1, { ageMs });
    for (const _ of [1, 2]) feed.stop();
    expect(seen).toEqual([['tank', 1]]);
    clock.advance(70 * S);
    expect(seen).toHaveLength(1);
  });

  it('lists a device as lagging until it is timely, renamed or handed over', () => {
    const { feed, send, rename, subscription } = start(policy);
    for (const device of 'abc') send(device, 1, { ageMs: policy.lagMsMax + S });
    send('a', 1);
    rename('b', 'd');
    expect([...subscription.lagging]).toEqual(['c']);
    feed.forget(new Set([SHARD]));
    expect(subscription.lagging.size).toBe(0);
  });

  it('gets the other held values after it has thrown', () => {
    const evaluate = vi.fn().mockImplementationOnce(() => JSON.parse(''));
    const { clock, errors, send } = start(policy, { evaluate });
    for (const device of 'ab') send(device, 1, { ageMs });
    clock.advance(5 * S);
    expect([evaluate.mock.calls.length, errors.length]).toEqual([2, 1]);
  });

  // The model is a map of each device's last reading. Every level is unique, so it identifies its reading.
  it.each(Array.from({ length: 25 }, (_, seed) => seed))('ends with each device’s latest value, seed %i', (seed) => {
    const random = seededRandom(`feed-${seed}`);
    const { clock, feed, state, seen, entries, send, store, rename, subscription } = start(policy);
    const names = ['a', 'b', 'c', 'd'];
    const model = new Map<string, { level: number; isOwed: boolean }>();
    /** The levels that another gateway has seen replaced, or whose device was removed, before they were evaluated. */
    const outdated = new Set<unknown>();
    const wasSeen = (level: number) => seen.some(([, each]) => each === level);
    state.rules = random.below(2) ? 'unread' : 'unconfirmed';
    for (let level = 0; level < 150; level++) {
      const [at, event] = [random.below(names.length), random.below(12)];
      const [device, last] = [names[at], model.get(names[at])];
      if (event < 7) {
        send(device, level, { ageMs: [0, 0, ageMs, ageMs / 2, policy.old ? 800 * S : 0][random.below(5)] });
        model.set(device, { level, isOwed: true });
      } else if (event < 10) {
        if (event === 7) feed.onEdit({ kind: 'remove', site: 'home', device });
        else feed.forget(new Set([SHARD]));
        if (event === 7) entries.delete(device);
        if (event === 8) store(device, level);
        if (event !== 9 && last && !wasSeen(last.level)) outdated.add(last.level);
        if (event !== 9) model.delete(device);
      } else if (event === 10) {
        names[at] = `renamed-${level}`;
        rename(device, names[at]);
        model.delete(device);
        if (last) model.set(names[at], { ...last, isOwed: !wasSeen(last.level) });
      } else state.rules = random.below(3) ? 'current' : 'unconfirmed';
      clock.advance(10 + random.below(policy.holdMs));
    }
    state.rules = 'current';
    clock.advance(700 * S);
    const lastSeen = new Map(seen);
    for (const [device, { level, isOwed }] of model) if (isOwed) expect(lastSeen.get(device)).toBe(level);
    for (const levels of Map.groupBy(seen, ([device]) => device).values())
      expect(levels).toEqual(levels.toSorted(([, a], [, b]) => Number(a) - Number(b)));
    expect(seen.filter(([, level]) => outdated.has(level))).toEqual([]);
    expect(subscription.waiting.size).toBe(0);
  });
});

describe('a subscriber to live readings only', () => {
  it.each([{ ageMs: 31 * S }, { waitedMs: 31 * S }, { waitedMs: -31 * S }, { flags: FLAGS.history | FLAGS.fed }])(
    'never gets a reading with %j, even after a hand-over',
    (how) => {
      const { clock, feed, state, seen, send } = start(LIVE_ONLY);
      state.rules = 'unconfirmed';
      send('tank', 1, how);
      feed.forget(new Set([SHARD]));
      state.rules = 'current';
      clock.advance(70 * S);
      feed.stop();
      expect(seen).toEqual([]);
    },
  );

  it('gets a reading with a steady lag at once', () => {
    const { clock, seen, send } = start(LIVE_ONLY);
    send('tank', 1, { ageMs: 10 * S });
    clock.advance(2 * S);
    send('tank', 2, { ageMs: 10 * S });
    expect(seen.map(([, level]) => level)).toEqual([1, 2]);
  });

  it('gets a value again with confirmed rules, although the live state lacks it yet', () => {
    const { state, seen, entries, send, subscription } = start(LIVE_ONLY);
    state.rules = 'unconfirmed';
    send('tank', 1);
    entries.set('tank', { device: 'tank', metrics: { level: 0 }, lastSeenMs: 0 } as DeviceEntry);
    state.rules = 'current';
    subscription.waiting.release();
    expect(seen.map(([, level]) => level)).toEqual([1, 1]);
  });
});

describe('Waiting', () => {
  const values = { metrics: { door: 1 }, atMs: 0 };
  const create = (devicesMax: number, saveLatest?: (device: string) => void) =>
    new Waiting({ policy: WITH_OLD, saveLatest } as never, { clock: new VirtualClock() } as never, devicesMax);

  it('counts the values for which it has no room', () => {
    const waiting = create(2);
    for (const device of ['a', 'b', 'c', 'a']) waiting.recheck(device, values);
    expect([waiting.size, waiting.discarded]).toEqual([2, 1]);
  });

  it('saves a limited number of devices, held ones first, together with their live state', () => {
    const latest = [];
    const waiting = create(20_000, (device) => latest.push(device));
    for (let at = 0; at < 11_000; at++) waiting.recheck(`d-${at}`, values);
    waiting.hold('shed', { ...values, lagMs: 0, shard: 0, matters: true });
    const devices = waiting.snapshot().map(([device]) => device);
    expect(devices).toHaveLength(10_000);
    expect(devices).toContain('shed');
    expect(latest.splice(0).sort()).toEqual(devices.sort());
    for (const device of ['shed', 'd-10999']) waiting.noteReading(device);
    expect(latest).toEqual(['shed']);
  });
});
