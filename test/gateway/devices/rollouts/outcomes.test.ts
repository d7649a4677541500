import { expect, it } from 'vitest';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { NEW_DEVICE, Updater } from '../../../../core/device/updates/index.ts';
import { deviceMetaSchema, mergePatch, type ShadowState } from '../../../../core/protocol/index.ts';
import { MemoryReleases } from '../../../../device-sim/updates/memory-releases.ts';
import { FIRST_PROGRESS } from '../../../../gateway/devices/rollouts/core/index.ts';
import { canUpdate, type Evidence, outcomeIn } from '../../../../gateway/devices/rollouts/index.ts';

/** A device that reported its update at 100 s, and is still reporting at 140 s. */
const device = (state: ShadowState, other: Partial<Evidence> = {}): Evidence => ({
  state,
  meta: deviceMetaSchema.parse({ name: 'pi', manufacturer: 'lattice-shim' }),
  changedMs: { update: 100_000 },
  availability: 'online',
  availabilityChangedMs: 102_000,
  lastSeenMs: 139_000,
  nowMs: 140_000,
  ...other,
});
const DONE = { intervalMs: 5_000, update: { version: 9, state: 'done' } };
const restarted = (version: number) => ({ update: { ...DONE.update, restarted: { version, stayMs: 1_000 } } });
const SOON = { lastSeenMs: 104_000, nowMs: 104_000 };

it.each<[string, ShadowState, Partial<Evidence>, string]>([
  ['keeps reporting', {}, {}, 'updated'],
  ['may not have restarted yet', {}, SOON, 'waiting'],
  ['has restarted', restarted(9), SOON, 'updated'],
  ['restarted only its previous release', restarted(8), SOON, 'waiting'],
  ['is offline', {}, { availability: 'offline' }, 'waiting'],
  ['is other firmware that sleeps', {}, { meta: undefined, availability: 'offline' }, 'updated'],
  ['reports between crashes', {}, { availabilityChangedMs: 135_000 }, 'waiting'],
  ['hangs after its first reading', {}, { lastSeenMs: 102_000 }, 'waiting'],
  ['falls silent later', {}, { nowMs: 200_000 }, 'waiting'],
  ['reports hourly', { intervalMs: 3_600_000 }, { lastSeenMs: 102_000 }, 'updated'],
  ['reports hourly, but not at its restart', { intervalMs: 3_600_000 }, { lastSeenMs: 70_000 }, 'waiting'],
  ['stays within a dead-band', { deadBand: { t: 1 } }, { lastSeenMs: 102_000 }, 'updated'],
])('judges a device that says "done" and %s', (_, state, other, is) => {
  expect(outcomeIn(device({ ...DONE, ...state }, other), { name: 'shim', version: 9 }, FIRST_PROGRESS).is).toBe(is);
});

it('counts the fallback of a device that was updated before the rollout was resumed', () => {
  const outcomeAt = (phase: 'watching' | 'done') => {
    const update = { version: 9, attempt: 1, state: 'returned', reason: 'It crashed.' };
    return outcomeIn(device({ update }), { name: 'shim', version: 9 }, { attempt: 2, phase });
  };
  expect(outcomeAt('done')).toEqual({ is: 'failed', reason: 'It crashed.' });
  expect(outcomeAt('watching').is).toBe('waiting');
});

it('knows which devices can update', () => {
  const can = (meta: object, state: ShadowState = {}) =>
    canUpdate(device(state, { meta: deviceMetaSchema.parse({ name: 'x', ...meta }) }), 'shim');
  const shim = { manufacturer: 'lattice-shim' };
  const refusing = (reason: string) => can(shim, { refused: [{ setting: 'release', reason }] });
  expect([
    can({ updates: 'shim' }),
    can(shim),
    can({}, DONE),
    refusing('This device runs shim, not camera.'),
  ]).not.toContain(false);
  expect([
    can({}),
    can({ ...shim, updates: false }, DONE),
    can({ updates: 'camera' }),
    refusing('Unknown setting.'),
  ]).not.toContain(true);
});

it('does not count a device running another program as updated, whatever its version', async () => {
  const store = new MemoryReleases();
  await store.save({ ...NEW_DEVICE, runs: 'a', slots: { a: 9 }, provenVersion: 9 });
  const camera = await Updater.open({
    program: 'camera',
    trustedKeys: [],
    store,
    clock: systemClock,
    random: systemRandom(),
    device: 'door',
    account: {},
    acknowledged: () => 0,
    restart: () => {},
    onChange: () => {},
    onFault: () => {},
  });
  const outcomeOf = (name: string, version: number) =>
    outcomeIn(device(mergePatch({}, camera.reported())), { name, version }, FIRST_PROGRESS).is;
  expect([outcomeOf('camera', 9), outcomeOf('shim', 3)]).toEqual(['updated', 'waiting']);
  // Older devices do not report which release they run.
  expect(outcomeIn(device(DONE), { name: 'shim', version: 9 }, FIRST_PROGRESS).is).toBe('updated');
});
