import { expect, it } from 'vitest';
import type { Connection } from '../../../../broker/mqtt/server/index.ts';
import { Resends } from '../../../../broker/mqtt/server/resends.ts';
import { VirtualClock } from '../../../../core/time/index.ts';

const login = (username = 'door') => ({ identity: { username }, mayResend: true }) as Connection;
const sent = (messageId: number, dup = false) => ({ topic: 'door', payload: Buffer.from('open'), messageId, dup });

it('distinguishes a resent reading from an equal one of a client that has restarted', async () => {
  const clock = new VirtualClock();
  const resends = new Resends(clock);
  const first = login();
  for (const id of [1, 40]) resends.noteRefused(first, sent(id));
  await clock.advance(5_000);
  resends.noteRefused(login(), sent(40));
  expect([resends.ageMsOf(login(), sent(1, true)), resends.ageMsOf(login(), sent(40))]).toEqual([5_000, 5_000]);
  const restarted = login();
  expect([1, 40].map((id) => resends.ageMsOf(restarted, sent(id)))).toEqual([undefined, undefined]);
  expect([first, login('other')].map((each) => resends.ageMsOf(each, sent(40)))).toEqual([undefined, undefined]);
  await clock.advance(3_600_001);
  expect(resends.areExpected).toBe(false);
});
