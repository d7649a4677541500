import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { lossLines } from '../../../../cli/views/delivery-lines.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import {
  decodeFeedRequest,
  encodeFeedResponse,
  type FeedRequest,
  type FeedResult,
  meshDelivery,
} from '../../../../core/protocol/index.ts';
import { Delivery } from '../../../../gateway/pipeline/accounting/index.ts';
import { FeedClient, FeedConsumer } from '../../../../gateway/pipeline/feed/index.ts';
import type { Fetched } from '../../../../gateway/pipeline/ingest/fetched.ts';
import { MemoryLog } from '../../../broker/support/memory-log.ts';
import { SHARD, TestOrigin } from './support.ts';

const UNREACHABLE: FeedResult = { type: 'error', reason: 'unreachable', detail: '' };

function journalOf(epoch: string, length: number): TestOrigin {
  const journal = Object.assign(new TestOrigin(), { epoch });
  journal.publish(Array.from({ length }, (_, v) => ({ v })));
  return journal;
}

/** Three fake brokers, and a gateway that has read the first two messages of b1. */
async function startSite(holders: string[] | undefined) {
  const clock = new VirtualClock();
  const brokers = new Map([1, 2, 3].map((n) => [`b${n}`, journalOf(`e${n}`, n === 1 ? 2 : 0)]));
  /** Each holder's copy of b1's first journal. */
  const copies = new Map<string, TestOrigin>();
  const taken: string[] = [];
  const answer = (request: FeedRequest): FeedResult => {
    if (request.type === 'origins')
      return { type: 'origins', origins: ['b1', 'b2', 'b3'].map((id) => ({ id, isReachable: brokers.has(id) })) };
    const [own, copy] = [brokers.get(request.origin), copies.get(request.origin)];
    const isOfCopy = 'copy' in request && request.copy !== undefined;
    const result = (own && (isOfCopy ? copy : own)?.answer(request)) ?? UNREACHABLE;
    if (result.type !== 'state') return result;
    const isEnded = (brokers.get('b1')?.epoch ?? 'e1') !== 'e1';
    const isListed = copy !== undefined && copy.cursor.offset < copy.messages.length;
    return {
      ...result,
      ...(isOfCopy ? { holders } : { copies: isListed ? [{ broker: 'b1', epoch: 'e1', isEnded }] : [] }),
    };
  };
  const start = (delivery: Delivery, removed: string[] = []) => {
    const buffer = { end: 0, log: new MemoryLog(), sync: async () => {} };
    const takeBatch = async ({ origin, messages, shards }: Fetched): Promise<void> => {
      for (const { offset } of messages) taken.push(`${origin}/${offset}`);
      if (messages.length > 0) shards[SHARD]!.counts!.stored += messages.length;
    };
    const client: FeedClient = new FeedClient(clock, async (payload) => {
      const request = decodeFeedRequest(payload);
      client.deliver(encodeFeedResponse({ ...answer(request), id: request.id }));
    });
    const consumer = new FeedConsumer({
      site: 'home',
      gateway: 'g1',
      clock,
      buffer,
      client,
      delivery,
      removed,
      isOnlyGateway: false,
      intervalMs: 500,
      log: pino({ level: 'silent' }),
      intake: { takeBatch, forget: () => {} },
      owns: () => true,
      save: async () => {},
      settledPosition: () => 0,
      beforeCommit: () => {},
    });
    consumer.start();
    consumer.restart();
    onTestFinished(() => consumer.stop());
    return consumer;
  };
  const pass = async (seconds: number): Promise<void> => {
    for (let step = 0; step < seconds; step++) {
      await setImmediate();
      clock.advance(1_000);
    }
    await setImmediate();
  };
  const delivery = new Delivery();
  const consumer = start(delivery);
  await pass(2);
  const status = (of = delivery) => meshDelivery([{ delivery: of.status(() => true) }])!;
  return { brokers, copies, taken, delivery, consumer, start, pass, status };
}

const offsets = (length: number): string[] => Array.from({ length }, (_, offset) => `b1/${offset}`);

it('reads the longest copy of an unreachable broker, and nothing again when it returns', async () => {
  const { brokers, copies, taken, pass, status } = await startSite(['b2', 'b3']);
  brokers.delete('b1');
  copies.set('b2', journalOf('e1', 4)).set('b3', journalOf('e1', 5));
  await pass(5);
  expect(status()).toMatchObject({ counts: { received: 5, stored: 5 }, unknown: false, gaps: [] });
  expect(lossLines(status())).toEqual(['Copy     b1 is unreachable; a copy has all its readings']);
  expect([...copies.values()].map(({ cursor }) => cursor.offset)).toEqual([5, 5]);
  brokers.set('b1', journalOf('e1', 6));
  await pass(4);
  expect(taken).toEqual(offsets(6));
  expect(brokers.get('b1')?.cursor).toMatchObject({ offset: 6, counts: { stored: 6 } });
});

it('does not take a broker for restored while it holds back a message that its copy had', async () => {
  const { brokers, copies, taken, pass, status } = await startSite(['b2', 'b3']);
  brokers.delete('b1');
  copies.set('b2', journalOf('e1', 5)).set('b3', journalOf('e1', 5));
  await pass(5);
  const [before, after] = [journalOf('e1', 4), journalOf('e1', 5)];
  // A fetch waits until the broker has heard from a holder, and the fifth message has taken effect.
  const answer = (request: FeedRequest): FeedResult =>
    (request.type === 'fetch' ? brokers.set('b1', after) && after : before).answer(request);
  brokers.set('b1', Object.assign(new TestOrigin(), { answer }));
  await pass(5);
  expect(after).toMatchObject({ epoch: 'e1', cursor: { offset: 5 } });
  expect(status()).toMatchObject({ counts: { received: 5, stored: 5 }, unknown: false, gaps: [] });
  expect(taken).toEqual(offsets(5));
});

it('records a gap while a holder is missing, and withdraws it once its copy is read', async () => {
  const { brokers, copies, taken, delivery, pass, status } = await startSite(['b2', 'b3']);
  brokers.set('b1', journalOf('wiped', 0)).delete('b3');
  copies.set('b2', journalOf('e1', 4)).set('b3', journalOf('e1', 5));
  await pass(5);
  expect(status()).toMatchObject({ counts: { stored: 4 }, unknown: true, gaps: [] });
  await pass(30);
  expect(status()).toMatchObject({ unknown: true, gaps: [{ cause: 'FEED_JOURNAL_LOST', count: null }] });
  const [doubted] = delivery.lostJournals();
  brokers.set('b3', journalOf('e3', 0));
  await pass(5);
  expect(taken).toEqual(offsets(5));
  expect(status()).toMatchObject({ counts: { received: 5, stored: 5 }, unknown: false, gaps: [] });
  // Gateways hand the verdict over, in either order.
  const other = new Delivery();
  for (const lost of [doubted, ...delivery.lostJournals(), doubted]) other.mergeLostJournal(lost!);
  expect(status(other)).toMatchObject({ counts: { received: 5, stored: 5 }, unknown: false, gaps: [] });
});

it.each([
  ['the broker may have carried on alone', undefined, 4],
  ['the gateway has read beyond the copy', ['b2'], 1],
])('stores what the copy has, and records a gap, if %s', async (_, holders, length) => {
  const { brokers, copies, taken, pass, status } = await startSite(holders);
  brokers.set('b1', journalOf('wiped', 0));
  copies.set('b2', journalOf('e1', length));
  await pass(holders ? 35 : 5);
  expect(taken).toEqual(offsets(Math.max(2, length)));
  expect(status()).toMatchObject({ unknown: true, gaps: [{ id: 'b1/e1/lost' }] });
});

it.each([
  ['restarted', true],
  ['new', false],
])('lets a %s gateway read the copy of a removed broker', async (_, hasCheckpoint) => {
  const { brokers, copies, delivery, consumer, start, pass, status } = await startSite(['b2']);
  await consumer.stop();
  brokers.delete('b1');
  copies.set('b2', journalOf('e1', 4));
  const next = new Delivery(hasCheckpoint ? delivery.snapshot() : undefined);
  start(next, ['b1']);
  await pass(5);
  expect(status(next)).toMatchObject({ counts: { received: 4, stored: 4 }, unknown: false, gaps: [] });
});
