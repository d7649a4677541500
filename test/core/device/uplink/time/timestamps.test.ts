import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { FollowedClock } from '../../../../../core/device/clock-sync/mesh-clock/index.ts';
import { encodeRecord, lastRecordOf } from '../../../../../core/device/uplink/time/record.ts';
import { type LastRecord, withCurrentBoot } from '../../../../../core/device/uplink/time/time-lines.ts';
import { Timestamps } from '../../../../../core/device/uplink/time/timestamps.ts';
import { decodeState } from '../../../../../core/protocol/index.ts';

const T = 1_763_800_000_000;
const LIFE = 'a1b2c3d4e5f6';

/** One run of the shim, whose time server is ahead of true time or, with `silent`, never responds. */
function run({
  startMs = 0,
  aheadMs = 0,
  silent = false,
  wallMs = 0,
  last = undefined as LastRecord | undefined,
} = {}) {
  const machine = new VirtualClock(wallMs);
  machine.advance(startMs);
  const mesh: FollowedClock = new FollowedClock({
    clock: machine,
    random: seededRandom(1),
    servers: ['a'],
    ask: (_server, question) => {
      const ms = T + machine.monotonicMs() + aheadMs;
      const times = { t2Ms: ms, t3Ms: ms, uncertaintyMs: 0, kind: 'relative' as const, serverId: 'a' };
      if (!silent) machine.setTimer(0, () => mesh.answered({ ...question, ...times }, machine.monotonicMs()));
    },
    onNote: ({ kind }) => {
      if (kind === 'synchronised') timestamps.adopt(timestamps.withFirstLine(mesh));
    },
  });
  const lastStampMs = last?.kind === 'stamped' ? last.stampMs : undefined;
  const timestamps = new Timestamps({
    clock: machine,
    mesh,
    osBoot: LIFE,
    osBoots: withCurrentBoot([], LIFE, last),
    lastStampMs,
  });
  const take = (): string => encodeRecord({ x: 1 }, timestamps.now()).toString();
  return { machine, mesh, timestamps, take };
}

const stampOf = (payload: string | undefined): { ts?: number; tq: string } => JSON.parse(payload ?? '');

describe('Timestamps', () => {
  it('timestamps readings at once after sync, and earlier ones retroactively', () => {
    const { machine, mesh, timestamps, take } = run({ startMs: 5_000 });
    const early = take();
    expect(timestamps.published(early)).toBeUndefined();
    mesh.start();
    machine.advance(2_000);
    expect(stampOf(timestamps.published(early))).toMatchObject({ ts: T + 5_000, tq: 'sync' });
    expect(stampOf(take())).toMatchObject({ ts: T + 7_000, tq: 'sync' });
  });

  const HOUR_MS = 3_600_000;
  it.each([
    ['now, by a clock that is ahead', 3 * HOUR_MS, 3 * HOUR_MS, 0],
    ['an hour ago, by a clock that is ahead', 3 * HOUR_MS, 2 * HOUR_MS, -HOUR_MS],
    ['now, by a clock that is a minute ahead', 60_000, 60_000, 0],
    ['a minute ago, by a clock that is behind', -3 * HOUR_MS, -3 * HOUR_MS - 60_000, -60_000],
    ['now, by a clock that is nearly right', 900, 900, 900],
    ["now, by a logger's clock", 60_000, 0, 0],
    ["yesterday, by a logger's clock", -3 * HOUR_MS, -24 * HOUR_MS, -24 * HOUR_MS],
    ["now, by a logger's clock on a machine in 1970", -T, 0, 0],
  ])("stores a program's timestamp alike before and after sync: %s", (_what, errorMs, givenMs, storedMs) => {
    const { machine, mesh, timestamps } = run({ wallMs: T + errorMs });
    const take = (): string => encodeRecord({ x: 1 }, timestamps.given(T + givenMs)).toString();
    const early = take();
    expect(timestamps.published(early)).toBeUndefined();
    mesh.start();
    machine.advance(2_000);
    for (const record of [early, take()])
      expect(timestamps.published(record)).toBe(`{"ts":${T + storedMs},"tq":"est","x":1}`);
  });

  it("keeps a program's timestamp usable after a reboot, and for an older release that only removes `@`", () => {
    const record = encodeRecord({ x: 1 }, run({ wallMs: T }).timestamps.given(T - HOUR_MS));
    expect(lastRecordOf(String(record))).toEqual({ kind: 'unstamped', osBoot: LIFE, monotonicMs: 0, wallMs: T });
    const decoded = (payload: Buffer) =>
      decodeState({ site: '', device: '' }, payload, { nowMs: T, receivedMs: T, timeZone: 'UTC' });
    const sent = Buffer.from(String(record).replace(/"@":.*?\],/, ''));
    expect(decoded(sent)).toEqual(decoded(Buffer.from(`{"ts":${T - HOUR_MS},"tq":"est","x":1}`)));
  });

  it('prefers an earlier sync of this boot to the wall clock after a timeout', () => {
    const machine = new VirtualClock(T - 86_400_000);
    machine.advance(60_000);
    const mesh = new FollowedClock({ clock: machine, random: seededRandom(1), servers: ['a'], ask: () => {} });
    const line = { atMs: 1_000, shownMs: T + 1_000, rate: 1, uncertaintyMs: 1, growthPpm: 10 };
    const osBoots = [{ id: LIFE, lines: [line] }];
    const timestamps = new Timestamps({ clock: machine, mesh, osBoot: LIFE, osBoots, lastStampMs: undefined });
    const record = encodeRecord({ x: 1 }, timestamps.now()).toString();
    expect(timestamps.published(record)).toBeUndefined();
    timestamps.stopWaiting();
    expect(stampOf(timestamps.published(record))).toMatchObject({ ts: T + 60_000, tq: 'est' });
  });

  it('wakes waiters on sync, on timeout and on abort', async () => {
    const { machine, mesh, timestamps, take } = run();
    const early = take();
    const signal = new AbortController();
    const known = timestamps.changed(signal.signal);
    mesh.start();
    machine.advance(2_000);
    await known;
    expect(timestamps.published(early)).toBeDefined();
    const over = timestamps.changed(signal.signal);
    timestamps.stopWaiting();
    await over;
    const aborted = timestamps.changed(signal.signal);
    signal.abort();
    await aborted;
    await timestamps.changed(signal.signal);
  });

  it('falls back to the wall clock after a timeout', () => {
    const { timestamps, take } = run({ silent: true, wallMs: T });
    const early = take();
    timestamps.stopWaiting();
    expect(stampOf(timestamps.published(early))).toMatchObject({ ts: T, tq: 'est' });
  });

  it('stays in order after an earlier run whose clock was slightly ahead', () => {
    const last: LastRecord = { kind: 'stamped', stampMs: T + 10_300 };
    const { machine, mesh, timestamps, take } = run({ startMs: 10_000, last });
    const early = take();
    mesh.start();
    machine.advance(750);
    expect(stampOf(timestamps.published(early)).ts).toBe(T + 10_300);
    expect(stampOf(take()).ts).toBe(T + 10_750);
    const again = run({ startMs: 10_000, last: { kind: 'stamped', stampMs: T + 11_000 } });
    again.mesh.start();
    again.machine.advance(750);
    expect(stampOf(again.take()).ts).toBe(T + 11_000);
  });

  it('follows mesh time when it is set back', () => {
    const { machine, mesh, take } = run({ last: { kind: 'stamped', stampMs: T + 3_600_000 } });
    mesh.start();
    machine.advance(2_000);
    expect(stampOf(take()).ts).toBe(T + 2_000);
  });

  it('reports `est` once the uncertainty exceeds a second', () => {
    const world = run();
    world.mesh.start();
    world.machine.advance(2_000);
    expect(stampOf(world.take()).tq).toBe('sync');
    world.mesh.stop();
    world.machine.advance(12 * 3_600_000);
    expect(stampOf(world.take()).tq).toBe('est');
  });

  it('validates external timestamps with its best clock, never an unset one', () => {
    const { machine, mesh, timestamps } = run();
    expect(timestamps.latestMs()).toBe(Number.MAX_SAFE_INTEGER);
    mesh.start();
    machine.advance(2_000);
    expect(timestamps.latestMs()).toBe(T + 2_000);
    expect(run({ silent: true, wallMs: T }).timestamps.latestMs()).toBe(T);
  });
});
