import { expect, it } from 'vitest';
import {
  deviceStatuses,
  FIRST_PROGRESS,
  haltCompleted,
  halted,
  type Outcome,
  type Plan,
  type Progress,
  planWaves,
  resumed,
  shuffled,
  watched,
  waveNotified,
} from '../../../../gateway/devices/rollouts/core/index.ts';

const PLAN: Plan = {
  id: 'shim-7',
  name: 'shim',
  version: 7,
  by: 'ann',
  startedAtMs: 0,
  devices: Array.from({ length: 20 }, (_, at) => `home/pump-${at}`),
  waves: [1, 4, 20],
  failingMax: 0.25,
  patienceMs: 60_000,
};
const UPDATED: Outcome = { is: 'updated' };
const WAITING: Outcome = { is: 'waiting' };
const FAILED: Outcome = { is: 'failed', reason: 'It had no connection.' };
/** Progress after notifying a wave at 0 ms and checking it at `atMs`. */
const told = (progress: Progress, outcomes: Outcome[], { away = [] as number[], atMs = 1_000 } = {}): Progress =>
  watched(PLAN, waveNotified(progress, away, 0), (place) => outcomes[place] ?? WAITING, atMs);
const wave = (number: number): Progress => ({ ...FIRST_PROGRESS, wave: number });

it('plans waves that grow, and ends with all devices', () => {
  expect(planWaves(200, [{ count: 1 }, { share: 0.1 }, { share: 0.5 }])).toEqual([1, 20, 100, 200]);
  expect(planWaves(3, [{ count: 1 }, { share: 0.1 }, { share: 0.5 }])).toEqual([1, 2, 3]);
  expect(planWaves(1, [{ count: 5 }])).toEqual([1]);
});

it('shuffles devices, with canaries first and offline devices last', () => {
  const isOffline = (device: string): boolean => device === 'home/pump-5';
  const how = { first: ['home/pump-3'], isOffline, seed: 'shim@7' };
  const mixed = shuffled(PLAN.devices, how);
  expect([mixed[0], mixed.at(-1)]).toEqual(['home/pump-3', 'home/pump-5']);
  expect(mixed.toSorted()).toEqual(PLAN.devices.toSorted());
  expect(mixed).not.toEqual(PLAN.devices);
  expect(shuffled(PLAN.devices.toReversed(), how)).toEqual(mixed);
});

it('goes on when the wave is updated, and is done after the last', () => {
  expect(told(wave(0), [WAITING])).toMatchObject({ phase: 'watching' });
  expect(told(wave(0), [UPDATED])).toMatchObject({ phase: 'telling', wave: 1 });
  expect(told(wave(1), [UPDATED, FAILED, UPDATED, UPDATED])).toMatchObject({ phase: 'telling', wave: 2 });
  expect(told(wave(2), Array(20).fill(UPDATED))).toMatchObject({ phase: 'done' });
});

it('halts at the canary, and beyond the share that may fail', () => {
  const reason = '1 of 1 device failed. home/pump-0: It had no connection.';
  expect(told(wave(0), [FAILED])).toMatchObject({ phase: 'halting', reason });
  expect(told(wave(1), [UPDATED, FAILED, FAILED])).toMatchObject({ phase: 'halting' });
});

it('counts a silent device as failed, and does not wait for an offline one', () => {
  expect(told(wave(0), [], { atMs: 60_000 }).reason).toContain('The device did not report within 60 s.');
  expect(told(wave(1), Array(3).fill(UPDATED), { away: [3] })).toMatchObject({ phase: 'telling', wave: 2, away: [3] });
  const next = told(wave(1), [UPDATED, UPDATED, UPDATED], { atMs: 60_000 });
  expect(next).toMatchObject({ phase: 'telling', wave: 2, silent: [3] });
  const all = deviceStatuses(PLAN, next, (place) => (place < 3 ? UPDATED : WAITING), 0);
  expect(all.map(({ is }) => is)).toEqual(['updated', 'updated', 'updated', 'failed']);
});

it('does not advance until a device has tried the release', () => {
  expect(told(wave(0), [], { away: [0] })).toMatchObject({ phase: 'watching' });
  expect(told(wave(0), [], { away: [0], atMs: 60_000 })).toMatchObject({ phase: 'halting' });
  expect(told(wave(0), [UPDATED], { away: [0] })).toMatchObject({ phase: 'telling', wave: 1 });
});

it('can be halted and resumed manually, but not when it is done', () => {
  const held = haltCompleted(halted(waveNotified(wave(1), [], 5), 'Halted by ann.'));
  expect(held).toMatchObject({ phase: 'halted', wave: 1, reason: 'Halted by ann.' });
  expect(resumed(held)).toEqual({ ...wave(1), attempt: 2 });
  const done: Progress = { ...wave(2), phase: 'done' };
  expect(halted(done, 'x')).toBe(done);
});

it('waits for a device of an earlier wave that stopped reporting, and counts it as failed after the halt', () => {
  const quiet: Outcome = { is: 'waiting', isInstalled: true };
  expect(told(wave(2), [quiet, ...Array(19).fill(UPDATED)], { away: [0] }).phase).toBe('watching');
  const over = haltCompleted(told(wave(0), [quiet], { atMs: 60_000 }));
  expect(over.reason).toContain('did not keep reporting');
  for (const outcome of [quiet, { is: 'updated', hasMovedOn: true } as const]) {
    expect(deviceStatuses(PLAN, over, () => outcome, 70_000)).toMatchObject([{ is: 'failed' }]);
  }
});

it('skips devices that take no updates, but is not done without an updated one', () => {
  const skipped = Array<Outcome>(20).fill({ is: 'skipped' });
  expect(told(wave(0), skipped)).toMatchObject({ phase: 'telling', wave: 1 });
  expect(told(wave(1), skipped.with(1, FAILED)).reason).toContain('1 of 1 device failed');
  expect(told(wave(2), skipped).phase).toBe('halting');
  expect(told(wave(2), skipped.with(1, UPDATED)).phase).toBe('done');
});

it('waits for a program that is not running, and does not call its device offline afterwards', () => {
  const down: Outcome = { is: 'waiting', isInstalled: true, isProgramDown: true };
  expect(told(wave(0), [down]).phase).toBe('watching');
  const over = haltCompleted(told(wave(0), [down], { atMs: 60_000 }));
  expect(over.reason).toContain('its program is not running');
  expect(deviceStatuses(PLAN, over, () => down, 70_000)).toMatchObject([{ is: 'failed' }]);
  expect(deviceStatuses(PLAN, { ...wave(0), phase: 'done' }, () => down, 70_000)).toEqual([{ is: 'updated' }]);
});
