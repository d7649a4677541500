import { expect, test } from 'vitest';
import type { StateMachine } from '../../../../../gateway/cluster/consensus/replica/index.ts';
import { TimedGroup } from './timed-group.ts';

const CLIENTS = 64;
const REQUEST_BYTES = 32_768;
const ID_BYTES = 12;
const SECONDS = 15;

/** A stateless machine keeps the long run fast. */
const machine = (): StateMachine => ({
  apply: (command) => ({ id: Buffer.from(command.subarray(0, ID_BYTES)).toString(), answer: true }),
  query: () => undefined,
  snapshot: () => [],
  restore: () => {},
});

test('disks slower than the proposal retry timeout keep responding', () => {
  // With 2 MiB in flight and disks that write 5 MB/s, the group can handle 160 requests per second.
  const group = new TimedGroup({ syncMs: 10, diskBytesPerMs: 5_243, machine });
  group.step(1, { type: 'stand' });
  group.clock.advance(200);
  let asked = 0;
  const ask = (): void => {
    const id = String(asked++).padStart(ID_BYTES, '0');
    group.propose(1, id, Buffer.alloc(REQUEST_BYTES, id));
  };
  const answered = new Array<number>(SECONDS).fill(0);
  let second = 0;
  group.onDone = ({ type }) => {
    answered[second]! += Number(type === 'answer');
    group.clock.setTimer(1, ask);
  };
  for (let nth = 0; nth < CLIENTS; nth++) ask();
  for (; second < SECONDS; second++) group.clock.advance(1_000);
  expect(Math.min(...answered.slice(-5))).toBeGreaterThan(60);
});
