import { describe, expect, it } from 'vitest';
import { LinkPacer, PACING_MS_MAX } from '../../../../broker/mqtt/server/link-pacer.ts';
import { type BatchMessage, createDelivery, type Session } from '../../../../broker/persistence/state/index.ts';
import { OutboundQueue } from '../../../../broker/persistence/state/outbound-queue.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';

const QUEUE_MAX = 1_000;
const BATCH = 100;
const STEP_MS = 100;

/** A pacer with one subscriber to the topic `burst`. */
function setUp({ isConnected = true } = {}) {
  const clock = new VirtualClock();
  const queue = new OutboundQueue({ messagesMax: QUEUE_MAX, bytesMax: 1e9 });
  const session = { queue } as Session;
  const backedUp = new Set<Session>();
  const isRecipient = (_session: Session, { topic }: BatchMessage): boolean => topic === 'burst';
  const messageRouter = { backedUp, isConnected: () => isConnected, isRecipient };
  const pacer = new LinkPacer({ messageRouter, clock, queueMessagesMax: QUEUE_MAX });
  const committed: string[] = [];
  const send = (origin: string, topic: string, batches: number): void => {
    const message = { position: 0, topic, payload: Buffer.alloc(1), qos: 1, retain: false } as const;
    for (let batch = 0; batch < batches; batch++) {
      void pacer.admit(origin, new Array(BATCH).fill(message), async () => {
        await Promise.resolve();
        committed.push(`${origin} ${topic} ${batch}`);
        if (topic !== 'burst') return;
        for (let at = 0; at < BATCH; at++) queue.push(createDelivery(at, message, topic, 1));
        backedUp.add(session);
      });
    }
  };
  const run = async (ms: number, takesPerS: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      await new Promise(setImmediate);
      for (let taken = 0; taken < (takesPerS * STEP_MS) / 1_000; taken++) queue.take();
      clock.advance(STEP_MS);
    }
    await new Promise(setImmediate);
  };
  return { pacer, queue, committed, send, run };
}

describe('LinkPacer', () => {
  it('feeds a fast subscriber ten queues from two origins, in order and without a drop', async () => {
    const { queue, committed, send, run } = setUp();
    send('a', 'burst', 50);
    send('b', 'burst', 50);
    await run(11_000, 1_000);
    expect(queue.dropped).toBe(0);
    for (const origin of ['a', 'b']) {
      const expected = Array.from({ length: 50 }, (_, batch) => `${origin} burst ${batch}`);
      expect(committed.filter((each) => each.startsWith(origin))).toEqual(expected);
    }
  });

  it('does not hold an origin whose messages are for others', async () => {
    const { committed, send, run } = setUp();
    send('a', 'burst', 50);
    await run(STEP_MS, 0);
    send('b', 'other', 1);
    await run(0, 0);
    expect(committed).toContain('b other 0');
    expect(committed).not.toContain('a burst 49');
  });

  it.each([
    { kind: 'an offline', isConnected: false, takesPerS: 0, waitsMs: 0 },
    { kind: 'a stalled', isConnected: true, takesPerS: 0, waitsMs: 2_000 },
    { kind: 'a slow', isConnected: true, takesPerS: 10, waitsMs: 2_000 },
    { kind: 'an always lagging', isConnected: true, takesPerS: 100, waitsMs: PACING_MS_MAX },
  ])('waits $waitsMs ms for $kind subscriber', async ({ isConnected, takesPerS, waitsMs }) => {
    const { committed, send, run } = setUp({ isConnected });
    send('a', 'burst', 100);
    await run(waitsMs - STEP_MS, takesPerS);
    expect(committed.length < 100).toBe(waitsMs > 0);
    await run(2 * STEP_MS, takesPerS);
    expect(committed).toHaveLength(100);
  });

  it('releases everything when it stops', async () => {
    const { pacer, committed, send, run } = setUp();
    send('a', 'burst', 50);
    await run(STEP_MS, 0);
    pacer.stop();
    await run(0, 0);
    expect(committed).toHaveLength(50);
  });
});
