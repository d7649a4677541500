import { expect, it } from 'vitest';
import type { Connection } from '../../../../broker/mqtt/server/index.ts';
import { Resends } from '../../../../broker/mqtt/server/resends.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';

let opened = 0;
const login = (id = 'door') =>
  ({ identity: { username: id }, client: { id }, number: opened++, mayResend: true }) as Connection;
const sent = (messageId: number, dup = false) => ({ topic: 'door', payload: Buffer.from('open'), messageId, dup });

function setUp() {
  const [clock, forgotten] = [new VirtualClock(), [] as number[]];
  const resends = new Resends(clock, (count) => forgotten.push(count));
  const refuse = (connection: Connection, ids: number[]): void => {
    for (const id of ids) resends.noteUnacknowledged(connection, sent(id), id * 10);
  };
  const times = (connection: Connection, ids: number[]) =>
    ids.map((id) => resends.firstReceivedMs(connection, sent(id)));
  return { clock, forgotten, resends, refuse, times };
}

it('distinguishes a resent reading from an equal one of a client that has restarted', () => {
  const { resends, refuse, times } = setUp();
  const first = login();
  refuse(first, [1, 40]);
  for (const each of [first, login('other')]) expect(times(each, [40])).toEqual([undefined]);
  expect(times(login(), [1, 40])).toEqual([undefined, undefined]);
  expect(times(login(), [40, 40])).toEqual([400, undefined]);
  expect(resends.firstReceivedMs(login(), sent(1, true))).toBe(10);
});

it('recognizes resent readings after an unknown one, and stops looking 10 s later', () => {
  const { clock, refuse, times } = setUp();
  refuse(login(), [40, 42, 44]);
  const second = login();
  refuse(second, [39]);
  expect(times(second, [40, 41, 42, 43])).toEqual([400, undefined, 420, undefined]);
  clock.advance(10_000);
  expect([times(second, [44]), second.mayResend]).toEqual([[undefined], false]);
});

it('follows a correction of the clock, and forgets an hour after the fault', () => {
  const { clock, resends, refuse, times } = setUp();
  refuse(login(), [40]);
  clock.advance(7_200_000);
  resends.keep();
  clock.setWallMs(clock.wallMs() + 60_000);
  expect(times(login(), [40])).toEqual([60_400]);
  clock.advance(3_600_001);
  expect(resends.areExpected).toBe(false);
});

it('interpolates beyond its limit, also if the client reconnects while it resends', () => {
  const { forgotten, refuse, times } = setUp();
  const ids = Array.from({ length: 63_000 }, (_, at) => 100 + at);
  for (const name of ['door', 'gate']) refuse(login(name), ids);
  expect(forgotten).toEqual([25_001, 25_001]);
  const resent = [...times(login(), ids.slice(0, 6)), ...times(login(), [...ids.slice(6), 63_100])];
  expect(resent).toEqual([...ids.map((id) => id * 10), undefined]);
});
