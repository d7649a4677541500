import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../core/time/index.ts';
import { HEAD_KEY, LABELS_PREFIX } from '../../../gateway/admin/device-labels.ts';
import { LabelMirror } from '../../../gateway/admin/index.ts';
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
  const mirror = new LabelMirror(() => ({ group, clock }));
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
