import { expect, test } from 'vitest';
import { ReplayWindow } from '../../../broker/feed/index.ts';

/** A bridge whose first packet had the id 60,000, at time 0. The topic's last payload was "a". */
function connected(): (payload: string, messageId: number | undefined, nowMs?: number) => string | undefined {
  const window = new ReplayWindow();
  window.open(0, false);
  window.expectBurst(0);
  window.firstPacketId = 60_000;
  return (payload, messageId, nowMs = 10) =>
    window.take(
      { topic: 't', payload: Buffer.from(payload), qos: messageId ? 1 : 0, messageId },
      Buffer.from('a'),
      nowMs,
    )?.replay;
}

test.each([59_000, 30_000, 5_000])('skips the copies that Mosquitto queued from packet id %d on', (id) => {
  const take = connected();
  expect([take('a', 60_002), take('a', id), take('a', id + 1)]).toEqual(['same', 'same', 'same']);
  expect([take('b', id + 2), take('b', id + 3), take('b', 60_003)]).toEqual([undefined, 'same', undefined]);
});

test('takes a live repeat after the packet ids of a busy bridge have wrapped around', () => {
  const take = connected();
  expect([take('a', 60_002), take('a', 5_000, 20_000)]).toEqual(['same', undefined]);
});

test('skips QoS 0 copies only during the burst, and never a change', () => {
  const take = connected();
  expect([...'aabba'].map((payload) => take(payload, undefined))).toEqual([
    'same',
    'same',
    undefined,
    'same',
    undefined,
  ]);
  expect(take('a', undefined, 2_000)).toBeUndefined();
});
