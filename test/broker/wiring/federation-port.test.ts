import { expect, it } from 'vitest';
import { MessageRouter } from '../../../broker/mqtt/server/index.ts';
import type { ShareRouter } from '../../../broker/mqtt/shared-subscriptions/index.ts';
import type { BrokerStore } from '../../../broker/persistence/journal/index.ts';
import { BATCH_MESSAGES_MAX, type Session } from '../../../broker/persistence/state/index.ts';
import { BrokerFederationPort } from '../../../broker/wiring/federation-port.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { MemoryLog } from '../support/memory-log.ts';
import { openStore } from '../support/store.ts';

const portOf = (store: BrokerStore): BrokerFederationPort =>
  new BrokerFederationPort({
    brokerId: 'a',
    incarnation: 'ia',
    renewIncarnation: async () => 'ib',
    store,
    noteGap() {},
    clock: systemClock,
    messageRouter: new MessageRouter(store),
    shares: { localTarget: () => undefined } as unknown as ShareRouter<Session>,
  });

it('a tombstone expired here is not accepted from a neighbour that still has it, unless it deletes something', async () => {
  const store = await openStore();
  const { retained } = store.state;
  const port = portOf(store);
  const stampMs = Date.now() - 10_000;
  const entry = (topic: string, payload: string, laterMs = 0) => {
    return { topic, payload: Buffer.from(payload), qos: 1, stampMs: stampMs + laterMs, stampBroker: 'b' } as const;
  };
  expect(await port.mergeRetained([entry('aged', ''), entry('live', 'here')])).toBe(2);
  retained.forgetTombstones(stampMs + 5_000);
  expect(retained.tombstones).toBe(0);
  expect(await port.mergeRetained([entry('aged', ''), entry('live', '', 1)])).toBe(1);
  expect(retained.size).toBe(0);
  // Tombstones are also evicted at their count limit, 10 here.
  const many = Array.from({ length: 12 }, (_, at) => entry(`many/${at}`, '', 6_000 + at));
  expect(await port.mergeRetained(many)).toBe(12);
  expect(await port.mergeRetained(many)).toBe(0);
});

it('a batch does not replace an earlier one whose disk write failed', async () => {
  const journal = new MemoryLog();
  const store = await openStore(journal);
  const port = portOf(store);
  const accept = (until: number): Promise<unknown> => {
    const message = {
      topic: 'mesh/v1/home/d1/state',
      payload: Buffer.from(`${until}`),
      qos: 1,
      retain: false,
    } as const;
    return port.accept([message], { origin: 'b', incarnation: 'ib', until }).then(() => 'accepted', codeOf);
  };
  expect(await accept(1)).toBe('accepted');
  const append = journal.append.bind(journal);
  const refusal = Promise.withResolvers<number>();
  journal.append = () => refusal.promise;
  const refused = accept(2);
  await new Promise(setImmediate);
  journal.append = append;
  const behind = accept(3);
  refusal.reject(new LatticeError('LOG_FULL', 'full'));
  expect(await refused).toBe('LOG_FULL');
  expect(await behind).toBe('DISK_FAILED');
  expect(port.acceptedUntil('b', 'ib')).toBe(1);
});

it('a member of a shared subscription gets a retained message that a comparison brought before its stream', async () => {
  const store = await openStore();
  const port = new BrokerFederationPort({
    brokerId: 'broker-42',
    incarnation: 'ia',
    renewIncarnation: async () => 'ib',
    store,
    noteGap() {},
    clock: systemClock,
    messageRouter: new MessageRouter(store),
    shares: {
      localTarget: (filter: string) => ({ filter, broker: 'broker-42', clientId: 'member' }),
    } as unknown as ShareRouter<Session>,
  });
  const filter = '$share/g/mesh/v1/home/+/meta';
  await store.commit({ kind: 'subscribe', clientId: 'member', subscriptions: [{ topic: filter, qos: 1 }] });
  const topic = 'mesh/v1/home/d1/meta';
  const stamp = { ms: Date.now() - 10_000, broker: 'b' };
  const payload = Buffer.from('here');
  await port.mergeRetained([{ topic, payload, qos: 1, stampMs: stamp.ms, stampBroker: stamp.broker }]);
  const shares = [{ filter, broker: 'broker-42' }];
  const message = { topic, payload, qos: 1, retain: true, stamp, shares } as const;
  await port.accept([{ ...message, shares: [...shares] }], { origin: 'b', incarnation: 'ib', until: 1 });
  const member = store.state.sessions.get('member') as Session;
  expect([...member.queue.deliveries()].map((delivery) => delivery.message.payload.toString())).toEqual(['here']);
});

it('takes a message once if its stream and a copy of its journal bring it at the same time', async () => {
  const store = await openStore();
  const port = portOf(store);
  await store.commit({ kind: 'subscribe', clientId: 'logger', subscriptions: [{ topic: 't', qos: 2 }] });
  const accept = (...positions: number[]): Promise<void> => {
    const messages = positions.map((at) => {
      const sequence = at * BATCH_MESSAGES_MAX;
      return { topic: 't', payload: Buffer.from(`${at}`), qos: 2, retain: false, sequence } as const;
    });
    return port.accept(messages, { origin: 'b', incarnation: 'ib', until: Math.max(...positions) + 1 });
  };
  await Promise.all([accept(0, 1, 2), accept(0), accept(1, 2, 3)]);
  const { queue } = store.state.sessions.get('logger') as Session;
  expect([...queue.deliveries()].map(({ message }) => `${message.payload}`)).toEqual(['0', '1', '2', '3']);
});
