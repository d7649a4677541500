import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type BatchMessage,
  type BrokerRecord,
  BrokerState,
  decodeRecord,
  deliveryIdOf,
  encodeMoved,
  encodeRecord,
  SnapshotLoader,
  snapshotFrames,
} from '../../../../broker/persistence/state/index.ts';
import { cases } from '../../../support/tier.ts';
import { BOUNDS } from '../../support/store.ts';

const clientId = fc.constantFrom('c1', 'c2', 'c3');
const topic = fc.constantFrom('mesh/v1/s/d1/state', 'mesh/v1/s/d2/state', 'other/x');
const filter = fc.constantFrom('mesh/v1/#', 'mesh/v1/s/d1/+', '#', 'other/x', '$shard/+/mesh/v1/#', '$share/g/other/ä');
const qos = fc.constantFrom(0 as const, 1 as const, 2 as const);
const payload = fc.constantFrom('', 'one', 'two').map((text) => Buffer.from(text));
const messageId = fc.integer({ min: 1, max: 5 });

const plain = fc.record({ topic, payload, qos, retain: fc.constant(false) });
const stamped = fc.record({
  topic,
  payload,
  qos,
  retain: fc.constant(true),
  stampMs: fc.nat(1_000),
  stampBroker: fc.constantFrom('b', 'b2'),
});
const share = fc.record(
  { filter: fc.constant('$share/g/other/ä'), broker: fc.constantFrom('b', 'b2'), clientId },
  { requiredKeys: ['filter', 'broker'] },
);
const shared = fc.record(
  {
    topic,
    payload,
    qos,
    retain: fc.constant(false),
    shares: fc.array(share),
    isForShareOnly: fc.constant(true as const),
    sequence: fc.nat(60),
  },
  { requiredKeys: ['topic', 'payload', 'qos', 'retain', 'shares'] },
);
const identity = fc.oneof(
  fc.nat(60).map((position) => `=${deliveryIdOf({ position }, false)}`),
  fc.nat(60).map((sequence) => `b2/i/${2 * sequence}`),
);
const moved = fc
  .array(
    fc.record(
      {
        identity,
        topic,
        payload,
        isText: fc.constant(false),
        qos: fc.constantFrom(1 as const, 2 as const),
        messageQos: qos,
        retain: fc.constant(false),
        phase: fc.constant('queued' as const),
      },
      { requiredKeys: ['identity', 'topic', 'payload', 'isText', 'qos', 'messageQos', 'retain', 'phase'] },
    ),
    { maxLength: 3 },
  )
  .map((deliveries) => Buffer.concat(deliveries.map(encodeMoved)));
const link = fc.record({
  peer: fc.constant('b2'),
  incarnation: fc.constant('i'),
  position: fc.nat(60),
  previous: fc.integer({ min: -1, max: 5 }),
});

const batchOf = (message: fc.Arbitrary<BatchMessage>) => ({
  kind: fc.constant('batch' as const),
  stampMs: fc.nat(1_000),
  messages: fc.array(message, { maxLength: 4 }),
});

const record: fc.Arbitrary<BrokerRecord> = fc.oneof(
  fc.record({ kind: fc.constant('session' as const), clientId, username: fc.constant('u') }),
  fc.record({
    kind: fc.constant('subscribe' as const),
    clientId,
    subscriptions: fc.array(fc.record({ topic: filter, qos }), { minLength: 1, maxLength: 2 }),
  }),
  fc.record({ kind: fc.constant('unsubscribe' as const), clientId, filters: fc.array(filter, { maxLength: 2 }) }),
  fc.record({ kind: fc.constant('end' as const), clientId }),
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('publish' as const),
      topic,
      payload,
      qos,
      retain: fc.constant(false),
      stampMs: fc.constant(0),
      origin: fc.constant('b'),
      clientId,
      messageId,
    }),
  },
  fc.record(batchOf(fc.oneof(plain, stamped, shared))),
  // No timestamped messages here: a replay may merge an out-of-order batch early, and the states converge only after the peer
  // resends it.
  fc.record({ ...batchOf(fc.oneof(plain, shared)), link }),
  fc.record({ kind: fc.constant('released' as const), clientId, messageId }),
  fc.record({
    kind: fc.constant('acked' as const),
    acks: fc
      .tuple(clientId, fc.array(fc.nat(60).map((position) => deliveryIdOf({ position }, false))))
      .map((each) => [each]),
  }),
  fc.record({
    kind: fc.constant('sent' as const),
    clientId,
    id: fc.nat(60).map((position) => deliveryIdOf({ position }, false)),
    messageId,
  }),
  fc.record({ kind: fc.constant('received' as const), clientId, messageId }),
  fc.record({
    kind: fc.constant('moveBegin' as const),
    clientId,
    from: fc.constantFrom('b2', 'b3'),
    subscriptions: fc.array(fc.record({ topic: filter, qos }), { maxLength: 2 }),
    incoming: fc.array(messageId, { maxLength: 2 }),
    inflight: fc.array(messageId, { maxLength: 2 }),
    known: fc.array(identity, { maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant('moved' as const), clientId, from: fc.constant('b2'), payload: moved }),
  fc.record({ kind: fc.constant('moveEnd' as const), clientId, from: fc.constantFrom('b2', 'b3') }),
  fc.record({
    kind: fc.constant('given' as const),
    clientId,
    ids: fc.array(fc.nat(60).map((position) => deliveryIdOf({ position }, false))),
  }),
  fc.record({ kind: fc.constant('willGone' as const), clientId, connection: fc.nat(2) }),
  fc.record({
    kind: fc.constant('will' as const),
    clientId,
    brokerId: fc.constant('b'),
    connection: fc.nat(2),
    will: fc.record({ topic, qos, retain: fc.boolean() }),
    payload,
  }),
);

/** All durable state, in a comparable form. */
function contents(state: BrokerState): unknown {
  const sessions = [...state.sessions.values()].map((session) => ({
    clientId: session.clientId,
    username: session.username,
    subscriptions: [...session.subscriptions.values()].map((each) => `${each.topic} ${each.qos}`).sort(),
    move: session.move && [
      [...session.move.from].sort(),
      [...session.move.known].sort(),
      [...session.move.reserved].sort(),
    ],
    incoming: [...session.incoming].map(([id, message]) => `${id} ${message.topic}`).sort(),
    queue: [...session.queue.deliveries()].map(({ id, topic: name, qos: level, messageId: sent, phase, message }) => {
      return [id, name, level, sent, phase, message.payload.toString()];
    }),
  }));
  return {
    sessions: sessions.sort((a, b) => (a.clientId < b.clientId ? -1 : 1)),
    wills: [...state.wills.values()].map((will) => `${will.clientId} ${will.topic} ${will.payload}`).sort(),
    filters: [...state.index.filters()].sort(),
    shares: [...state.shares.filters()].sort(),
    retained: [...state.retained.entries()].map((each) => `${each.topic} ${each.payload} ${each.stampMs}`).sort(),
    position: state.position,
  };
}

describe('a checkpoint taken while the state changes', () => {
  const sameState = fc.property(
    fc.array(record, { maxLength: 60 }),
    fc.nat(60),
    fc.nat(4),
    (records, begin, stride) => {
      const live = new BrokerState('b', BOUNDS);
      const restored = new BrokerState('b', BOUNDS);
      const loader = new SnapshotLoader(restored);
      const start = Math.min(begin, records.length);
      let next = 0;
      const applyOne = (): void => {
        const each = records[next];
        if (each !== undefined) live.apply(next++, each);
      };
      while (next < start) applyOne();
      for (const frame of snapshotFrames(live)) {
        loader.add(frozen(frame));
        for (let step = 0; step < stride; step++) applyOne();
      }
      while (next < records.length) applyOne();
      expect(loader.isComplete).toBe(true);
      for (let position = restored.position + 1; position < records.length; position++) {
        restored.apply(position, records[position] as BrokerRecord);
      }
      expect(contents(restored)).toEqual(contents(live));
    },
  );

  it('plus the journal since its start gives the same state as the whole journal', async () => {
    await fc.assert(sameState, { numRuns: cases(2_000) });
  });

  it.each([
    ['while it moved', -613297540, 700],
    ['before another part of it came', 89762746, 1_802],
  ])('keeps the order of messages that came with a session %s (regression)', async (_, seed, numRuns) => {
    await fc.assert(sameState, { seed, numRuns });
  });
});

/** Deep-copies a frame, as writing it to a file would. */
function frozen<T>(frame: T): T {
  const { payload: bytes, ...rest } = frame as T & { payload?: Buffer };
  const copy = JSON.parse(JSON.stringify(rest)) as T;
  return bytes === undefined ? copy : ({ ...copy, payload: Buffer.from(bytes) } as T);
}

describe('records', () => {
  it('are read back as they were written', async () => {
    await fc.assert(
      fc.property(record, (written) => {
        expect(decodeRecord(encodeRecord(written))).toEqual(written);
      }),
    );
  });

  it('of timestamps that are moved back are read back too', () => {
    const written = { kind: 'putBack', aboveMs: 1.5, fromMs: 2 + 1 / 1_024, toMs: 1 } as const;
    expect(decodeRecord(encodeRecord(written))).toEqual(written);
  });

  it('of a later version are refused', () => {
    const bytes = encodeRecord({ kind: 'end', clientId: 'c' });
    bytes[0] = 9;
    expect(() => decodeRecord(bytes)).toThrow(expect.objectContaining({ code: 'FORMAT_UNSUPPORTED' }));
  });
});

describe('messages of a link', () => {
  const fromPeer = (position: number, previous: number): BrokerRecord => ({
    kind: 'publish',
    topic: 'mesh/v1/s/d1/state',
    payload: Buffer.from('x'),
    qos: 1,
    retain: false,
    stampMs: 0,
    origin: 'peer',
    link: { peer: 'peer', incarnation: 'i', position, previous },
  });

  it('are not accepted out of order, so that one that failed to store is not skipped', () => {
    const state = new BrokerState('b', BOUNDS);
    expect(state.apply(0, fromPeer(4, -1)).taken).toBe(true);
    expect(state.apply(1, fromPeer(9, 7)).taken).toBe(false);
    expect(state.accepted.get('peer')).toEqual({ incarnation: 'i', position: 4 });
    expect(state.apply(2, fromPeer(7, 4)).taken).toBe(true);
    expect(state.apply(3, fromPeer(9, 7)).taken).toBe(true);
  });
});
