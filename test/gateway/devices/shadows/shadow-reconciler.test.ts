import { once } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { DocRef } from '../../../../gateway/cluster/crdt/index.ts';
import { type Change, nextDesired } from '../../../../gateway/devices/desired-config/index.ts';
import { ShadowRecords } from '../../../../gateway/devices/shadows/records.ts';
import { ShadowReconciler } from '../../../../gateway/devices/shadows/shadow-reconciler.ts';
import { replicaNamed } from '../../cluster/crdt/replicas.ts';

test('commits a pending setting once a multi-site change that locked the device aborts', async () => {
  const state = replicaNamed('a');
  const shared = { state, isWhole: true, doc: (collection: string, key: string) => new DocRef(state, collection, key) };
  const records = new ShadowRecords(shared);
  records.wait('home/lamp', 'on', { value: true, base: 0, by: 'ann' });
  const clock = new VirtualClock();
  let isHeld = true;
  const reconciler = new ShadowReconciler({
    site: 'home',
    shared,
    records,
    clock,
    log: pino({ level: 'silent' }),
    author: { name: 'root', key: createSigningKey() },
    fleet: {
      async change(_author: unknown, [{ settings }]: [Change]) {
        if (isHeld) throw new LatticeError('TRANSACTION_IN_DOUBT', 'It is being decided.');
        return [nextDesired(undefined, typeof settings === 'function' ? settings(undefined) : settings, { nowMs: 1 })];
      },
      watchDesired: (signal: AbortSignal) => once(signal, 'abort'),
    } as never,
    onLeadership: (listener) => {
      listener(1);
      return () => {};
    },
  });
  reconciler.start();
  for (const held of [true, true, false, false]) {
    isHeld = held;
    clock.advance(500);
    await turn();
  }
  expect(records.agreed('home/lamp')).toMatchObject({ version: 1, settings: { on: true } });
  expect(records.waiting('home/lamp').size).toBe(0);
  await reconciler.stop();
});
