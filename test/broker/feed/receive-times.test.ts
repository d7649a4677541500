import { expect, it } from 'vitest';
import { AHEAD_MS_MAX, DistinctReceiveTimes } from '../../../broker/feed/recorder.ts';
import { eventually } from '../../support/eventually.ts';
import { connect, credentials, startBroker } from '../support/harness.ts';
import { Consumer, stateTopic } from './consumer.ts';

it('spreads a burst within its shard, and returns to the clock afterwards', () => {
  const times = new DistinctReceiveTimes();
  expect([times.next(1, 100), times.next(1, 100), times.next(2, 100), times.next(1, 101)]).toEqual([
    100, 101, 100, 102,
  ]);
  expect(times.next(1, 500)).toBe(500);
});

it('stays within its limit of the clock, also when the clock steps back', () => {
  const times = new DistinctReceiveTimes();
  const burst = Array.from({ length: AHEAD_MS_MAX + 10 }, () => times.next(0, 60_000));
  expect(burst.at(-1)).toBe(60_000 + AHEAD_MS_MAX);
  expect(times.next(0, 100)).toBe(100 + AHEAD_MS_MAX);
});

it.each([true, false])('journals a burst with a millisecond for each reading (hotPath %s)', async (hotPath) => {
  const { port } = await startBroker({ hotPath, ingest: { distinctTimes: true } });
  const { mqtt } = await connect(port, credentials('device', 'd1'));
  const qosOf = (index: number) => (index < 200 ? 0 : index < 400 ? 1 : 2);
  await Promise.all(
    Array.from({ length: 420 }, (_, index) => mqtt.publishAsync(stateTopic(1), `${index}`, { qos: qosOf(index) })),
  );
  const consumer = await Consumer.at(port);
  await eventually(async () => expect((await consumer.drain()).messages).toHaveLength(420));
  const { messages } = await consumer.drain();
  expect(new Set(messages.map(({ receivedMs }) => receivedMs)).size).toBe(420);
});
