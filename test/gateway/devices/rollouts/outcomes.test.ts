import { expect, it } from 'vitest';
import { NEW_DEVICE, Updater } from '../../../../core/device/updates/index.ts';
import { mergePatch } from '../../../../core/protocol/index.ts';
import { systemRandom } from '../../../../core/random/index.ts';
import { systemClock } from '../../../../core/time/index.ts';
import { MemoryReleases } from '../../../../device-sim/updates/memory-releases.ts';
import { outcomeIn } from '../../../../gateway/devices/rollouts/index.ts';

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
    outcomeIn(mergePatch({}, camera.reported()), { name, version }, { attempt: 1 }).is;
  expect([outcomeOf('camera', 9), outcomeOf('shim', 3)]).toEqual(['updated', 'waiting']);
  // Older devices do not report which release they run.
  expect(outcomeIn({ update: { version: 9, state: 'done' } }, { name: 'shim', version: 9 }, { attempt: 1 }).is).toBe(
    'updated',
  );
});
