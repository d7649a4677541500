import { expect, test } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { Caller } from '../../../../../gateway/cluster/coordination/drivers/etcd/caller.ts';

test.each([
  ['hangs', () => new Promise(() => {})],
  ['exceeds its deadline', () => Promise.reject(new Error('4 DEADLINE_EXCEEDED: late'))],
])('a retry that %s keeps the cause of the earlier failure', async (_, retry) => {
  const clock = new VirtualClock(0);
  let attempts = 0;
  const call = () => (attempts++ ? retry() : Promise.reject(new Error('No connection established: bad certificate')));
  const failure = new Caller({ clock, random: seededRandom('etcd') }).write('put', {}, call).catch((error) => error);
  for (const ms of [100, 5_000]) await new Promise(setImmediate).then(() => clock.advance(ms));
  expect(await failure).toMatchObject({ code: 'COORDINATION_TIMEOUT', message: expect.stringMatching(/certificate/) });
});
