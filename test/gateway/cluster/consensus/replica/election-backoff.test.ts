import { expect, test } from 'vitest';
import { TimedGroup } from './timed-group.ts';

const WRITE_EVERY_MS = 20;

test.each([80, 150])('members %i ms apart reach consensus', (tripMs) => {
  const group = new TimedGroup({ tripMsOf: () => tripMs });
  group.clock.advance(10_000);
  const { leader } = group;
  expect(leader).toBeDefined();
  let answered = 0;
  group.onDone = ({ type }) => {
    answered += Number(type === 'answer');
  };
  group.keepWriting(1, WRITE_EVERY_MS);
  group.clock.advance(10_000);
  expect(answered).toBeGreaterThan(400);
  expect(group.leader).toBe(leader);
});

test.each([1, 100, 200, 400])('leadership transfers under load with disks that take %i ms per sync', (syncMs) => {
  const group = new TimedGroup({ syncMs });
  group.step(1, { type: 'stand' });
  group.clock.advance(3_000);
  group.keepWriting(3, WRITE_EVERY_MS);
  group.clock.advance(2_000);
  expect(group.leader).toBe(1);
  group.step(1, { type: 'transfer', to: 2 });
  group.clock.advance(3_000);
  expect(group.leader).toBe(2);
});
