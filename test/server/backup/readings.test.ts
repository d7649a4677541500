import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { Delivery } from '../../../gateway/pipeline/accounting/index.ts';
import { awaitQueuedReadings } from '../../../server/backup/readings.ts';

/** A gateway's view of one shard: the broker has `received` messages, and those below `offset` gave `stored` readings. */
function view(received: number, offset: number, stored: number) {
  const delivery = new Delivery();
  const journal = delivery.journals.open('broker-1', 'e');
  journal.state = 'up';
  journal.partitions[0]?.noteState({ shard: 0, received, oldest: 0, offset, counts: { stored } });
  return { delivery: delivery.status(() => true) };
}

/** Runs awaitQueuedReadings against scripted polls. Each round holds the gateways' views for one poll; the last one repeats. */
async function wait(...rounds: ReturnType<typeof view>[][]) {
  const clock = new VirtualClock();
  let polls = 0;
  const ticker = setInterval(() => clock.advance(10_000), 1);
  const missing = await awaitQueuedReadings(async () => rounds[Math.min(polls++, rounds.length - 1)]!, clock);
  clearInterval(ticker);
  return { missing, polls };
}

it.each([0, 5])('does not wait for a reading from a gap report that follows %i readings', async (count) => {
  const [unread, read] = [view(count + 1, count, count), view(count + 1, count + 1, count)];
  expect(await wait([unread], [read])).toEqual({ missing: [], polls: 2 });
});

it('waits for the second of two messages with many readings', async () => {
  expect(await wait([view(2, 0, 0)], [view(2, 1, 50)], [view(2, 2, 100)])).toEqual({ missing: [], polls: 3 });
});

it('does not wait for readings that arrive after it began', async () => {
  expect(await wait([view(2, 0, 0)], [view(9, 2, 2)])).toEqual({ missing: [], polls: 2 });
});

it('uses the most up-to-date gateway', async () => {
  const stale = view(3, 3, 3);
  expect(await wait([stale, view(5, 3, 3)], [stale], [stale, view(5, 5, 5)])).toEqual({ missing: [], polls: 3 });
});

it('reports the readings that stay queued', async () => {
  const { missing } = await wait([view(5, 1, 1)], [view(5, 2, 2)]);
  expect(missing).toEqual([expect.stringContaining('up to 3 readings')]);
});
