import { beforeEach, expect, test } from 'vitest';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { QUEUE_MS_MAX, RunningQueries } from '../../../store/influxql/running-queries.ts';

/**
 * The memory budget of all queries, in bytes. Large queries may use 4,800 of it together, and queued requests 800. A query that needs at
 * most 100 counts as small.
 */
const BUDGET = 6_400;
const BUSY = /concurrent queries/;
const clock = new VirtualClock();
const turn = () => new Promise(setImmediate);
let running: RunningQueries;

beforeEach(() => {
  running = new RunningQueries(BUDGET);
});

function holding(bytes: number, hasPriority = false) {
  const query = running.start('', '', 0, hasPriority);
  running.hold(query, bytes);
  return query;
}

/** Runs a statement that takes memory in steps, and resolves with its number of attempts or its error. */
function ask(steps: readonly (number | 'send')[], query = holding(10)): Promise<number | string> {
  let attempts = 0;
  const done = running.run(query, clock, async (commit) => {
    attempts++;
    for (const step of steps) {
      if (step === 'send') commit();
      else running.hold(query, step);
      expect(running.stats().heldBytes).toBeLessThanOrEqual(BUDGET);
      await turn();
    }
    commit();
    return attempts;
  });
  return done.catch(messageOf).finally(() => running.end(query));
}

test('a small query, or one with priority, evicts a larger one from a full budget', () => {
  const large = holding(4_800);
  const small = Array.from({ length: 16 }, () => holding(100));
  expect(() => holding(101)).toThrow(BUSY);
  expect(large.stopped).toBeUndefined();
  holding(100);
  expect(() => running.hold(large, 1)).toThrow(BUSY);
  holding(4_800, true);
  expect(small.filter(({ stopped }) => stopped !== undefined)).toHaveLength(1);
  expect(running.stats().heldBytes).toBe(BUDGET);
});

test('a query waits for room, and only small ones overtake it', async () => {
  const other = holding(2_000);
  const order: number[] = [];
  const asked = [];
  for (const bytes of [4_790, 200, 50]) {
    asked.push(ask([bytes]).finally(() => order.push(bytes)));
    await turn();
  }
  await asked[2];
  running.end(other);
  expect(await Promise.all(asked)).toEqual([2, 2, 1]);
  expect(order).toEqual([50, 4_790, 200]);
  expect(running.stats()).toMatchObject({ heldBytes: 0, queued: 2 });
});

test('a wait ends with a full queue, a kill or the time limit', async () => {
  holding(4_000);
  const [killed, late, extra] = [300, 300, 300].map((bytes) => ask([1_000], holding(bytes)));
  expect(await extra).toMatch(BUSY);
  running.kill(2);
  expect(await killed).toBe('query interrupted');
  clock.advance(QUEUE_MS_MAX - 1);
  await turn();
  expect(running.stats().running).toBe(2);
  clock.advance(1);
  expect(await late).toMatch(BUSY);
  expect(running.stats().heldBytes).toBe(4_000);
});

test('a query that has sent rows takes the room of one that can wait, and never runs again', async () => {
  expect(await Promise.all([ask([4_000, 1, 1, 1]), ask([200, 'send', 4_000])])).toEqual([2, 1]);
  holding(4_000);
  expect(await ask([200, 'send', 4_000])).toMatch(BUSY);
});

test('a query runs again when another member of the group lacked room', async () => {
  const errors = [new LatticeError('QUERY_LIMIT', 'concurrent queries have used up limits.queryMemoryBytesMax')];
  const done = running.run(holding(10), clock, async () => (errors.length > 0 ? Promise.reject(errors.pop()) : 'rows'));
  await turn();
  clock.advance(1_000);
  expect(await done).toBe('rows');
});

test.each([1, 2, 3, 4, 5])('100 queries that each fit alone all finish, in few attempts (seed %i)', async (seed) => {
  const random = seededRandom(String(seed));
  const asked = Array.from({ length: 100 }, () => {
    const bytes = 1 + random.below(random.below(2) === 0 ? 10 : 479);
    return ask([...Array(10).fill(bytes), 'send', -5 * bytes, 5 * bytes], holding(5));
  });
  for (const attempts of await Promise.all(asked)) expect(attempts).toBeLessThan(10);
  expect(running.stats()).toMatchObject({ running: 0, heldBytes: 0 });
});
