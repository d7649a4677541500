import { expect, it } from 'vitest';
import { BridgedOrder } from '../../../broker/feed/bridged-order.ts';
import { receiveTimeWriter } from '../../../broker/properties/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { FIRST_RECEIVED } from '../../../core/protocol/index.ts';

const START_MS = 1_800_000_000_000;

/**
 * Returns a function that sends a message over a bridge and returns the timestamp that the receiver stores. The function's arguments and
 * result are in ms since START_MS on the receiver's clock, so they exclude `senderAheadMs`.
 */
function bridge(senderAheadMs = 0) {
  let nowMs = 0;
  const order = new BridgedOrder(() => START_MS + nowMs);
  const senderMs = START_MS + senderAheadMs;
  return (
    [takenMs, sentMs, arrivedMs]: [number, number, number],
    { topic = 'door', path = ['north'], account = 'bridge', eraTag = 1, receiptMs = arrivedMs } = {},
  ) => {
    nowMs = arrivedMs;
    const write = receiveTimeWriter(
      () => senderMs + sentMs,
      () => undefined,
    );
    const properties = write({ receivedMs: senderMs + takenMs }, 'bridge');
    const receipt = { receivedMs: START_MS + receiptMs, isClockSynced: true, account, eraTag };
    const { encoded = '' } = order.propertiesOf({ topic, properties, path }, receipt) ?? {};
    return FIRST_RECEIVED.timeOf(Buffer.from(encoded, 'base64'), receipt.receivedMs) - START_MS;
  };
}

it.each([0, 700, -700, -1_100, 9_000, -14_000, 3_600_000])(
  'keeps each topic in order through stalls and outages, with a sender that is %i ms ahead',
  (aheadMs) => {
    const random = seededRandom(aheadMs);
    const send = bridge(aheadMs);
    const rarely = (max: number) => (random.below(40) === 0 ? random.below(max) : 0);
    const stored = new Map<string, number>();
    let [takenMs, sentMs, arrivedMs, latestMs] = [0, 0, 0, 0];
    for (let count = 0; count < 1_000; count++) {
      takenMs += 1 + random.below(random.below(2) ? 100 : 30_000);
      sentMs = Math.max(takenMs, random.below(2) ? sentMs : arrivedMs) + rarely(300_000);
      arrivedMs = Math.max(arrivedMs + 1, sentMs + random.below(800) + rarely(60_000));
      const topic = `door${random.below(3)}`;
      const atMs = send([takenMs, sentMs, arrivedMs], { topic });
      expect(atMs).toBeGreaterThan(stored.get(topic) ?? -Infinity);
      stored.set(topic, atMs);
      // A stored time may be late only by a transit delay plus 5 s, since a message forwarded within 5 s gets its arrival time. To stay in
      // order, the following readings may inherit that lateness.
      latestMs = Math.max(latestMs + 1, takenMs + (arrivedMs - sentMs) + 5_000);
      expect(atMs).toBeGreaterThanOrEqual(takenMs - 1_000);
      expect(atMs).toBeLessThanOrEqual(Math.min(latestMs, arrivedMs));
    }
  },
);

it.each([{ topic: 'window' }, { path: ['another node'] }, { account: 'east' }, { eraTag: 2 }])(
  'does not order a message after one that differs in %j',
  (other) => {
    const send = bridge();
    send([0, 0, 30_000]);
    expect(send([1_000, 31_000, 31_000], other)).toBe(1_000);
  },
);

it('keeps the time of a duplicate, and of a message that is older than any delay explains', () => {
  const send = bridge();
  expect([1_000, 2_000, 1_000, 3_000].map((ms) => send([ms, 600_000, 600_000]))).toEqual([1_000, 2_000, 1_000, 3_000]);
  send([4_000, 4_000, 700_000]);
  expect(send([5_000, 701_000, 701_000])).toBe(5_000);
});

it('counts the wait once for a message that is resent after a full disk', () => {
  expect(bridge()([1_000, 600_000, 600_000], { receiptMs: 60_000 })).toBe(1_000);
});

it('keeps the times of live messages that are sent again after their acknowledgements were lost', () => {
  const send = bridge();
  for (const ms of [0, 20_000]) send([ms, ms, ms]);
  expect([0, 20_000].map((ms) => send([ms, 60_000, 60_000]))).toEqual([0, 20_001]);
});

it('does not take distinct receive times, which run ahead in a burst, for a wrong clock', () => {
  expect(bridge()([1_000, 600_000, 600_000], { receiptMs: 601_900 })).toBe(1_000);
});

it('ends with the newest message when the duplicate of an older one is delayed', () => {
  const send = bridge();
  for (const ms of [0, 1_000]) send([ms, ms, ms]);
  expect([send([0, 60_000, 63_000]), send([1_000, 63_000, 63_100])]).toEqual([3_000, 3_001]);
});
