import { generate } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import {
  BATCH_MESSAGES_MAX,
  type BatchMessage,
  type BatchRecord,
  BrokerState,
  decodeRecord,
  encodeRecord,
  messagesOf,
  NO_SHARD,
  ReceiptsWriter,
} from '../../../../broker/persistence/state/index.ts';
import { receiveTimeWriter } from '../../../../broker/properties/index.ts';
import { BOUNDS } from '../../support/store.ts';

const LINK = { peer: 'peer', incarnation: 'i', position: 4, previous: -1 };

function message(topic: string, text: string, parts: Partial<BatchMessage> = {}): BatchMessage {
  return { topic, payload: Buffer.from(text), qos: 1, retain: false, ...parts };
}

function batch(messages: BatchMessage[], parts: Partial<BatchRecord> = {}): BatchRecord {
  return { kind: 'batch', stampMs: 7, messages, ...parts };
}

function packets(...all: { topic: string; payload: string; qos: 0 | 1; messageId?: number; dup?: boolean }[]): Buffer {
  const header = Buffer.alloc(9, 2);
  header.writeDoubleBE(42, 1);
  return Buffer.concat([
    header,
    ...all.map((each) => generate({ cmd: 'publish', retain: false, dup: false, ...each })),
  ]);
}

describe('a batch of PUBLISH packets', () => {
  it('is read back as messages, whatever their QoS and length', () => {
    const long = 'x'.repeat(20_000);
    const record = packets(
      { topic: 'a/ä', payload: 'one', qos: 1, messageId: 65_535, dup: true },
      { topic: 'b', payload: '', qos: 0 },
      { topic: 'c', payload: long, qos: 1, messageId: 1 },
    );
    expect(decodeRecord(record)).toEqual({
      kind: 'batch',
      stampMs: 42,
      messages: [message('a/ä', 'one'), message('b', '', { qos: 0 }), message('c', long)],
    });
  });

  it('gives its messages to federation as views on the record', () => {
    const record = packets({ topic: 'a', payload: 'one', qos: 1, messageId: 1 });
    const [found] = messagesOf(record);
    expect(found?.topic).toBe('a');
    expect(found?.payload.buffer).toBe(record.buffer);
  });
});

describe('the messages of local clients in a record', () => {
  it('are those of a publish and of a batch, not those from a link or of another kind', () => {
    const publish = {
      kind: 'publish',
      topic: 't',
      payload: Buffer.from('x'),
      qos: 1,
      stampMs: 9,
      origin: 'b',
    } as const;
    const texts = (record: Parameters<typeof encodeRecord>[0]): string[] =>
      messagesOf(encodeRecord(record)).map(({ topic, payload }) => `${topic} ${Buffer.from(payload)}`);
    expect(texts({ ...publish, retain: false })).toEqual(['t x']);
    expect(messagesOf(encodeRecord({ ...publish, retain: true }))).toMatchObject([{ retain: true, stampMs: 9 }]);
    expect(texts({ ...publish, retain: false, link: LINK })).toEqual([]);
    expect(texts(batch([message('a', 'one'), message('b', 'two')]))).toEqual(['a one', 'b two']);
    expect(texts(batch([message('a', 'one')], { link: LINK }))).toEqual([]);
    expect(texts({ kind: 'end', clientId: 'c' })).toEqual([]);
  });
});

describe('a batch in the state', () => {
  function subscribed(): BrokerState {
    const state = new BrokerState('b', BOUNDS);
    state.apply(0, { kind: 'subscribe', clientId: 'c', subscriptions: [{ topic: '#', qos: 1 }] });
    return state;
  }
  const queued = (state: BrokerState): string[] =>
    [...(state.sessions.get('c')?.queue.deliveries() ?? [])].map(({ message: { payload } }) => payload.toString());

  it('gives each message its own id, so that one can be acknowledged without the others', () => {
    const state = subscribed();
    state.apply(1, batch([message('a', 'one'), message('a', 'two'), message('a', 'three')]));
    const ids = [...(state.sessions.get('c')?.queue.deliveries() ?? [])].map(({ id }) => id);
    expect(new Set(ids).size).toBe(3);
    state.apply(2, { kind: 'acked', acks: [['c', [ids[1] as number]]] });
    expect(queued(state)).toEqual(['one', 'three']);
  });

  it('does not date a reading that waited for a link before one that stalled on it', () => {
    const state = subscribed();
    const write = receiveTimeWriter(
      () => 30_000,
      () => undefined,
    );
    const waited = (receivedMs: number) =>
      message('a', 'closed', { isFed: true, properties: write({ receivedMs }, 'link') });
    state.apply(1, batch([message('a', 'open', { isFed: true })], { link: LINK, stampMs: 9_000 }));
    state.apply(2, batch([waited(2_000)], { link: { ...LINK, peer: 'other' }, stampMs: 30_000 }));
    state.apply(3, batch([waited(3_000), waited(12_000)], { link: LINK, stampMs: 30_000 }));
    const deliveries = [...(state.sessions.get('c')?.queue.deliveries() ?? [])];
    // The third is the repeat of the first, which the other broker's older message has followed.
    expect(deliveries.map(({ message }) => message.receivedMs)).toEqual([9_000, 2_000, 9_000, 9_000, 12_000]);
  });

  it('is accepted from a link atomically', () => {
    const state = subscribed();
    const fromPeer = (position: number, previous: number) =>
      batch([message('a', `${position}.0`), message('a', `${position}.1`)], { link: { ...LINK, position, previous } });
    expect(state.apply(1, fromPeer(9, 7)).taken).toBe(false);
    expect(queued(state)).toEqual([]);
    expect(state.apply(2, fromPeer(7, -1)).messages.length).toBe(2);
    expect(state.apply(3, fromPeer(9, 7)).taken).toBe(true);
    expect(queued(state)).toEqual(['7.0', '7.1', '9.0', '9.1']);
  });

  it('merges messages by the later timestamp, routes only the winners, and an empty one deletes', () => {
    const state = subscribed();
    const stamped = (text: string, stampMs: number): BatchMessage =>
      message('r', text, { retain: true, stampMs, stampBroker: 'peer' });
    state.apply(1, batch([stamped('new', 5), stamped('old', 3)], { link: LINK }));
    expect(queued(state)).toEqual(['new']);
    expect([...state.retained.matching('#')].map(({ payload }) => payload.toString())).toEqual(['new']);
    state.apply(2, batch([stamped('', 6)], { link: { ...LINK, position: 5, previous: 4 } }));
    expect([...state.retained.matching('#')]).toEqual([]);
    expect(queued(state)).toEqual(['new', '']);
  });

  it('keeps only the queued messages in memory', () => {
    const state = subscribed();
    const record = decodeRecord(encodeRecord(batch([message('a', 'one'), message('b', 'x'.repeat(50_000))])));
    state.apply(1, record as BatchRecord);
    const kept = [...(state.sessions.get('c')?.queue.deliveries() ?? [])].map(({ message: { payload } }) => payload);
    expect(kept.map((payload) => (payload as Buffer).buffer.byteLength)).toEqual([3, 50_000]);
  });

  it("of too many messages is refused, since their ids would collide with the next record's", () => {
    const messages = Array.from({ length: BATCH_MESSAGES_MAX + 1 }, () => message('a', ''));
    expect(() => encodeRecord(batch(messages))).toThrow(expect.objectContaining({ code: 'INTERNAL' }));
    expect(encodeRecord(batch(messages.slice(1)))).toBeInstanceOf(Buffer);
  });
});

it('reads the receive time of each ingested packet, and dates the others by their batch', () => {
  const packet = generate({
    cmd: 'publish',
    topic: 't',
    payload: 'x',
    qos: 1,
    messageId: 1,
    retain: false,
    dup: false,
  });
  const first = { receivedMs: 10, isClockSynced: true, eraTag: 63, account: 'é', properties: 'AQE=' };
  const second = { receivedMs: 20, isClockSynced: false, account: '' };
  const writer = new ReceiptsWriter(256);
  for (const [at, shard] of [NO_SHARD, 0, 1, NO_SHARD, 2].entries())
    writer.add(packet, 0, packet.length, shard, at < 3 ? first : second);
  expect(messagesOf(writer.seal(99)).map(({ receivedMs }) => receivedMs)).toEqual([99, 10, 10, 99, 20]);
});
