import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import type { LocalFeed } from '../../../../core/net/mqtt/index.ts';
import { VirtualClock, waitAtMost } from '../../../../core/time/index.ts';
import { Delivery } from '../../../../gateway/pipeline/accounting/index.ts';
import { FeedClient, FeedConsumer } from '../../../../gateway/pipeline/feed/index.ts';
import { MemoryLog } from '../../../broker/support/memory-log.ts';
import { TestOrigin } from './support.ts';

/** A consumer whose broker is in the same process, once its start is over. */
async function startConsumer(isOnlyGateway: boolean) {
  const [clock, origin] = [new VirtualClock(), new TestOrigin()];
  const seen = { requests: [] as string[], rounds: 0, settledPosition: 0 };
  let published = Promise.withResolvers<void>();
  const local: LocalFeed = {
    brokerId: 'b1',
    onChange: () => {},
    hasSubscribers: () => true,
    hasRetained: () => true,
    async request(request) {
      seen.requests.push(request.type);
      const result = origin.answer(request);
      if (request.type !== 'fetch' || result.type !== 'batch' || result.messages.length > 0) return result;
      await waitAtMost(clock, request.waitMs, published.promise);
      return origin.answer(request);
    },
  };
  const buffer = { end: 0, log: new MemoryLog(), sync: async () => {} };
  const takeBatch = async (): Promise<void> => {
    buffer.end++;
  };
  const delivery = new Delivery();
  const consumer = new FeedConsumer({
    site: 'home',
    gateway: 'g1',
    clock,
    buffer,
    isOnlyGateway,
    intervalMs: 500,
    log: pino({ level: 'silent' }),
    delivery,
    client: new FeedClient(
      clock,
      () => Promise.reject(new Error('published')),
      () => local,
    ),
    intake: { takeBatch, forget: () => {} },
    owns: () => true,
    save: async () => {},
    settledPosition: () => seen.settledPosition,
    beforeCommit: () => seen.rounds++,
  });
  consumer.start();
  consumer.restart();
  onTestFinished(() => consumer.stop());
  /** Returns what happened in that time. */
  const run = async (seconds: number) => {
    for (let ms = 0; ms < seconds * 1_000; ms += 250) {
      await setImmediate();
      clock.advance(250);
    }
    const happened = { requests: seen.requests.splice(0), rounds: seen.rounds };
    seen.rounds = 0;
    return happened;
  };
  const publish = (): void => {
    origin.publish([{ level: 1 }]);
    published.resolve();
    published = Promise.withResolvers();
  };
  await run(2);
  return { clock, delivery, origin, local, seen, run, publish };
}

it('a lone gateway rests until a message arrives, and again once that is committed', async () => {
  const { origin, seen, run, publish } = await startConsumer(true);
  expect(await run(40)).toEqual({ requests: [], rounds: 0 });
  publish();
  expect((await run(3)).requests).not.toContain('commit');
  seen.settledPosition = 1;
  await run(2);
  expect(origin.cursor.offset).toBe(1);
  expect(await run(40)).toEqual({ requests: [], rounds: 0 });
});

it('a resting gateway reloads the origins and their state when the broker reports a change', async () => {
  const { local, run } = await startConsumer(true);
  local.onChange();
  expect((await run(2)).requests).toEqual(['origins', 'state']);
});

it('a gateway with peers keeps its rounds, which send them sequence numbers', async () => {
  const { run } = await startConsumer(false);
  const { requests, rounds } = await run(10);
  expect(requests.filter((type) => type !== 'fetch')).toEqual(['origins', 'state']);
  expect(rounds).toBe(20);
});

it('a gateway with peers stays caught up while its own broker has nothing for its shards', async () => {
  const { clock, delivery, run } = await startConsumer(false);
  for (let second = 0; second < 30; second++) {
    await run(1);
    // Beyond this, alerting takes its shards for unread.
    expect(clock.wallMs() - (delivery.journals.current('b1')?.caughtUpMs ?? 0)).toBeLessThan(12_000);
  }
});
