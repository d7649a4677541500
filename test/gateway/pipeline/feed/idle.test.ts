import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { delay, VirtualClock } from '../../../../core/base/time/index.ts';
import type { LocalFeed } from '../../../../core/net/mqtt/index.ts';
import { Delivery, isCaughtUp, type Journal } from '../../../../gateway/pipeline/accounting/index.ts';
import { FeedClient, FeedConsumer } from '../../../../gateway/pipeline/feed/index.ts';
import { MemoryLog } from '../../../broker/support/memory-log.ts';
import { SHARD, TestOrigin } from './support.ts';

/** A fully started consumer with an in-process broker. */
async function startConsumer(isOnlyGateway: boolean, urgent: number[] = []) {
  const [clock, origin] = [new VirtualClock(), new TestOrigin()];
  const seen = {
    requests: [] as string[],
    rounds: 0,
    settledPosition: 0,
    ingested: Promise.resolve(),
    sent: Promise.resolve(),
  };
  let published = Promise.withResolvers<void>();
  const local: LocalFeed = {
    brokerId: 'b1',
    onChange: () => {},
    hasSubscribers: () => true,
    hasRetained: () => true,
    async request(request) {
      seen.requests.push(request.type);
      if (request.type === 'fetch' && request.isPause && !request.awaited?.includes(SHARD))
        await delay(clock, request.waitMs);
      const result = origin.answer(request);
      if (result.type !== 'batch' || result.messages.length > 0) return result;
      await published.promise;
      return origin.answer(request);
    },
  };
  const buffer = { end: 0, log: new MemoryLog(), sync: async () => {} };
  const takeBatch = async (): Promise<void> => {
    await seen.ingested;
    buffer.end++;
  };
  const delivery = new Delivery();
  const consumer = new FeedConsumer({
    site: 'home',
    gateway: 'g1',
    clock,
    buffer,
    isOnlyGateway,
    intervalMs: urgent.length > 0 ? 60_000 : 500,
    urgentShards: () => urgent,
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
    beforeCommit: () => {
      seen.rounds++;
      return seen.sent;
    },
  });
  consumer.start();
  consumer.restart();
  onTestFinished(() => consumer.stop());
  /** Advances time and returns the requests and rounds made meanwhile. */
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
  const isCurrent = (): boolean => isCaughtUp(delivery.journals.current('b1') as Journal, clock.wallMs());
  return { clock, origin, buffer, local, seen, run, publish, isCurrent };
}

it('a lone gateway idles until a message arrives, and again once that is committed', async () => {
  const { origin, seen, run, publish } = await startConsumer(true);
  expect(await run(40)).toEqual({ requests: [], rounds: 0 });
  publish();
  expect((await run(3)).requests).not.toContain('commit');
  seen.settledPosition = 1;
  await run(2);
  expect(origin.cursor.offset).toBe(1);
  expect(await run(40)).toEqual({ requests: [], rounds: 0 });
});

it('an idle gateway reloads the origins and their state when the broker reports a change', async () => {
  const { local, run } = await startConsumer(true);
  local.onChange();
  expect((await run(2)).requests).toEqual(['origins', 'state']);
});

it('a gateway with peers keeps its rounds, which send them sequence numbers', async () => {
  const { run } = await startConsumer(false);
  expect(await run(10)).toEqual({ requests: ['origins', 'state'], rounds: 20 });
});

it('commits a cursor only once its sequence numbers are sent', async () => {
  const { origin, seen, run, publish } = await startConsumer(false);
  const sent = Promise.withResolvers<void>();
  onTestFinished(() => sent.resolve());
  Object.assign(seen, { sent: sent.promise, settledPosition: 1 });
  publish();
  await run(5);
  expect(origin.cursor.offset).toBe(0);
  sent.resolve();
  await run(1);
  expect(origin.cursor.offset).toBe(1);
});

it('an idle gateway counts as caught up, and one that cannot ingest does not', async () => {
  const { seen, run, publish, isCurrent } = await startConsumer(true);
  await run(40);
  expect(isCurrent()).toBe(true);
  const stall = Promise.withResolvers<void>();
  onTestFinished(() => stall.resolve());
  seen.ingested = stall.promise;
  publish();
  await run(1);
  expect(isCurrent()).toBe(true);
  await run(12);
  expect(isCurrent()).toBe(false);
  stall.resolve();
  await run(2);
  expect(isCurrent()).toBe(true);
});

it.each([
  [SHARD, 2],
  [SHARD ^ 1, 1],
])('only a message on an urgent shard ends the pause between fetches (shard %i)', async (shard, batches) => {
  const { buffer, run, publish } = await startConsumer(true, [shard]);
  for (const _ of [1, 2]) {
    publish();
    await run(1);
  }
  expect(buffer.end).toBe(batches);
});

it('ends at most 40 pauses a second, however many awaited messages arrive', async () => {
  const { buffer, clock, publish } = await startConsumer(true, [SHARD]);
  for (let ms = 0; ms < 2_000; ms += 2) {
    publish();
    await setImmediate();
    clock.advance(2);
  }
  expect(buffer.end).toBeGreaterThan(80);
  expect(buffer.end).toBeLessThanOrEqual(102);
});
