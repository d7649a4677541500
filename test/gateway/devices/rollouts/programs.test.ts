import { expect, it } from 'vitest';
import { deviceMetaSchema } from '../../../../core/protocol/index.ts';
import { outcomeIn } from '../../../../gateway/devices/rollouts/index.ts';
import { prunePrograms } from '../../../../gateway/features/updates/feature.ts';

const URL = 'http://127.0.0.1:1';
const PLAN = { name: '_app.fan', version: 5 };
const WATCHING = { attempt: 1, phase: 'watching' } as const;
/** A Pi that was asked for a release in version 3 of its desired state. */
const pi = (state, { meta = {}, setting = 'app', wanted = '_app.fan@5', ...other } = {}) => ({
  state: { intervalMs: 5_000, ...state },
  meta: deviceMetaSchema.parse({ name: 'pi', manufacturer: 'lattice-shim', ...meta }),
  desired: { version: 3, settings: { [setting]: [wanted, URL] }, changed: { [setting]: { version: 3, atMs: 0 } } },
  changedMs: { appUpdate: 100_000 },
  availability: 'online',
  lastSeenMs: 139_000,
  nowMs: 140_000,
  ...other,
});
const refused = (version = 3, setting = 'app', reason = 'Unknown setting.') => ({
  refused: [{ setting, reason, version }],
});

it.each([
  ['a 0.6.0 shim', pi(refused(), { meta: { updates: 'shim' } }), PLAN, /too old to run programs.*--kind pi/],
  ['updates off', pi(refused(), { meta: { updates: false } }), PLAN, /Updates are off/],
  [
    'a shim with updates off',
    pi(refused(3, 'release'), { setting: 'release', wanted: 'shim@5' }),
    { name: 'shim', version: 5 },
    /Updates are off/,
  ],
  [
    'another firmware',
    pi(refused(4, 'release', 'This device runs cam, not shim.'), { setting: 'release', wanted: 'shim@5' }),
    { name: 'shim', version: 5 },
    /runs cam/,
  ],
])('shows a refusal at once: %s', (_, device, plan, reason) => {
  expect(outcomeIn(device, plan, WATCHING)).toEqual({ is: 'failed', reason: expect.stringMatching(reason) });
});

it.each([
  ['of an earlier desired state', pi(refused(2)), 1],
  ['of an earlier release', pi(refused(), { wanted: '_app.fan@4' }), 1],
  ['of an earlier attempt', pi(refused()), 2],
  ['of another setting', pi(refused(3, 'release')), 1],
  ['of a device that has since gone offline', pi(refused(), { availability: 'offline' }), 1],
])('ignores a refusal %s', (_, device, attempt) => {
  expect(outcomeIn(device, PLAN, { ...WATCHING, attempt }).is).toBe('waiting');
});

it('judges a program by its own report', () => {
  const done = (version: number, name = '_app.fan') => ({
    name,
    version,
    state: 'done',
    restarted: { version, stayMs: 30_000 },
  });
  expect(outcomeIn(pi({ appUpdate: done(5) }), PLAN, WATCHING).is).toBe('updated');
  const { restarted, ...starting } = done(5);
  expect(outcomeIn(pi({ appUpdate: starting }), PLAN, WATCHING)).toMatchObject({ is: 'waiting', isProgramDown: true });
  expect(outcomeIn(pi({ update: done(9, 'shim') }), PLAN, WATCHING).is).toBe('waiting');
  const movedOn = pi({ appUpdate: done(6, '_app.pump') });
  expect(outcomeIn(movedOn, PLAN, WATCHING).is).toBe('waiting');
  expect(outcomeIn(movedOn, PLAN, { attempt: 1, phase: 'done' }).is).toBe('updated');
  const appUpdate = { version: 5, attempt: 1, state: 'fetching', code: 'DISK_FULL', reason: 'No space.' };
  expect(outcomeIn(pi({ appUpdate }), PLAN, WATCHING)).toMatchObject({ state: 'downloading: DISK_FULL No space.' });
});

it('removes old programs that nothing needs', async () => {
  const programs = Array.from({ length: 14 }, (_, at) => ({ name: `_app.p${at % 2}`, version: at + 1 }));
  const removed: number[] = [];
  await prunePrograms(
    {
      list: async () => [{ name: 'shim', version: 1 }, ...programs].map((manifest) => ({ manifest })),
      remove: async ({ version }) => removed.push(version),
    },
    { isNeeded: async (_, version) => version === 3 },
    () => [{ app: ['_app.p1@2', URL] }, { app: ['keep'] }, {}],
  );
  expect(removed).toEqual([4, 1]);
});
