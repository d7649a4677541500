import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { HEAD_KEY, LABELS, LABELS_PREFIX } from '../../../gateway/admin/device-labels.ts';
import { LabelMirror } from '../../../gateway/admin/index.ts';
import { withSavedSettings } from '../../../gateway/cluster/bootstrap/saved-settings.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

/** A mirror whose watch delivers nothing until `resume` is called. */
async function laggingMirror() {
  const clock = new VirtualClock();
  const [kv, { promise, resolve: resume }] = [
    new MemoryCoordinator(new MemoryStore(clock)),
    Promise.withResolvers<void>(),
  ];
  async function* watch(...given: Parameters<typeof kv.watch>): ReturnType<typeof kv.watch> {
    for await (const batch of kv.watch(...given)) yield await promise.then(() => batch);
  }
  const group = { range: kv.range.bind(kv), watch };
  const mirror = new LabelMirror({ group, clock });
  onTestFinished(() => mirror.stop());
  await mirror.load();
  await kv.put(`${LABELS_PREFIX}a`, JSON.stringify({ attributes: { type: 'freezer' } }));
  // A later change that alters no label.
  await kv.put(HEAD_KEY, '');
  return { mirror, group, clock, resume };
}

it('waits for the changes that were acknowledged', async () => {
  const { mirror, resume } = await laggingMirror();
  const seen = mirror.catchUp().then(() => mirror.attributesOf('a'));
  await setImmediate();
  resume();
  expect(await seen).toEqual({ type: 'freezer' });
});

it('refuses while it is known to be behind, but keeps its labels without a quorum', async () => {
  const { mirror, group, clock } = await laggingMirror();
  const outcome = mirror.catchUp().catch((error) => error.code);
  await setImmediate();
  clock.advance(5_000);
  expect(await outcome).toBe('SETTINGS_NOT_LOADED');
  group.range = () => Promise.reject(new Error('No quorum.'));
  await mirror.catchUp();
});

it('knows the saved locations after a restart while etcd or ZooKeeper is unreachable', async () => {
  const [clock, dataDir] = [new VirtualClock(), mkdtempSync(join(tmpdir(), 'lattice-labels-'))];
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const options = { clock, dataDir, log: pino({ level: 'silent' }), savedPrefixes: [LABELS.prefix] } as never;
  const kv = new MemoryCoordinator(new MemoryStore(clock));
  await kv.put(`${LABELS_PREFIX}freezer`, JSON.stringify({ location: 'Cellar' }));
  const before = await withSavedSettings(kv, options);
  await setImmediate();
  await before.close();

  const unreachable = { range: () => Promise.reject(new Error('Unreachable.')), close: async () => {} } as never;
  const group = await withSavedSettings(unreachable, options);
  const mirror = new LabelMirror({ group, clock });
  onTestFinished(() => group.close().then(() => mirror.stop()));
  await mirror.load();
  expect([mirror.isKnown, mirror.locationOf('freezer')]).toEqual([true, 'Cellar']);
});
