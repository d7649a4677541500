import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import { changeOf } from '../../../core/device/setup/change.ts';
import { sealChange } from '../../../core/device/setup/index.ts';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { startWithSetup } from '../../../firmware-shim/setup/index.ts';
import { ReleaseFolder } from '../../../firmware-shim/updates/index.ts';
import { eventually } from '../../support/eventually.ts';

const key = siteArtifactKey('a site key');
const SPEED = 1_000;
const clock = {
  ...systemClock,
  monotonicMs: () => systemClock.monotonicMs() * SPEED,
  setTimer: (ms, run) => systemClock.setTimer(ms / SPEED, run),
};

/** Sends a change to a stand-in for the shim, whose connection the test controls. */
async function onTrial({ throws = false, isUp = true } = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-setup-'));
  const updates = { keys: [key.publicKey], stayMs: 100, withinMs: 50_000 };
  const file = shimConfigSchema.parse({ device: 'pi', dataDir, sysfsRoot: dataDir, updates });
  const pi = { part: undefined, commands: [], acknowledged: 0, restart: vi.fn() };
  const host = { account: { releaseKeys: [key.publicKey] }, acknowledged: () => pi.acknowledged, report() {} };
  const start = async (config, [open]) => {
    pi.commands = Object.keys(config.commands);
    if (throws && pi.commands.length > 0) throw new Error('It cannot start.');
    pi.part = await open(host);
    pi.part.start();
    if (isUp) pi.part.linkUp();
    return { sensors: [], stop: async () => {} };
  };
  const shim = await startWithSetup(file, { start, restart: pi.restart, clock, log: pino({ enabled: false }) });
  onTestFinished(() => shim.stop().then(() => rmSync(dataDir, { recursive: true })));
  const target = { site: 'home', device: 'pi', to: pi.part.reported().setupState.key, version: 1 };
  const setup = [sealChange(changeOf({ command: ['a=true'] }), target, key)];
  pi.part.apply({ setup });
  const outcome = (state, reason?) =>
    eventually(() => expect(pi.part.reported().setupState.changes).toEqual([{ version: 1, state, reason }]));
  return Object.assign(pi, { outcome, setup, account: host.account, shim, dataDir, target });
}

it('rolls back a change with which no reading is acknowledged', async () => {
  const pi = await onTrial();
  await pi.outcome('rolled back', 'No reading was acknowledged within 50 s.');
  await eventually(() => expect(pi.commands).toEqual([]));
  expect(pi.restart).not.toHaveBeenCalled();
});

it('rolls back a change with which the shim does not start', async () => {
  const pi = await onTrial({ throws: true });
  await pi.outcome('rolled back', 'It cannot start.');
  expect(pi.restart).toHaveBeenCalledOnce();
});

it('extends the test over an outage', async () => {
  const [pi, startedMs] = [await onTrial({ isUp: false }), clock.monotonicMs()];
  await eventually(() => expect([pi.commands, clock.monotonicMs() - startedMs > 150_000]).toEqual([['a'], true]));
  await pi.outcome('testing');
  pi.part.linkUp();
  pi.acknowledged = 1;
  await pi.outcome('applied');
});

it('does not refuse the change that it has taken after a rotation of the key', async () => {
  const pi = await onTrial();
  await pi.outcome('testing');
  pi.account.releaseKeys = [siteArtifactKey('the next site key').publicKey];
  expect(pi.part.apply({ setup: pi.setup })).toEqual([]);
  expect(pi.part.apply({ setup: [{ ...pi.setup[0], data: 'altered' }] })).toHaveLength(1);
});

it('refuses a queue whose first change has the version of another that it took', async () => {
  const pi = await onTrial();
  await pi.outcome('testing');
  const setup = [1, 2].map((version) => sealChange(changeOf({ command: ['b=true'] }), { ...pi.target, version }, key));
  expect(pi.part.apply({ setup })).toEqual([{ setting: 'setup', reason: 'It is not newer than change 1.' }]);
});

it.each([
  ['leaves a change to the release that interrupts its test', { runs: 'a', trial: { attempt: 1, starts: 0 } }, []],
  ['rolls back a change whose test any other stop interrupts', {}, ['rolled back']],
])('%s', async (_, update, outcomes) => {
  const pi = await onTrial({ isUp: false });
  await pi.outcome('testing');
  const folder = new ReleaseFolder({ directory: join(pi.dataDir, 'releases'), onDamaged: expect.unreachable });
  await folder.save({ ...(await folder.load()), ...update });
  await pi.shim.stop();
  const { changes, overrides } = JSON.parse(readFileSync(join(pi.dataDir, 'setup.json'), 'utf8'));
  expect([changes.map(({ state }) => state), overrides]).toEqual([outcomes, []]);
});
