import { describe, expect, it } from 'vitest';
import { Backpressure } from '../../../broker/mqtt/backpressure.ts';
import type { Session } from '../../../broker/persistence/state/index.ts';
import { shardOfTopic } from '../../../core/protocol/index.ts';
import { VirtualClock } from '../../../core/time/index.ts';
import { eventually } from '../../support/eventually.ts';
import { startChain } from '../support/harness.ts';
import { RawClient } from '../support/raw-client.ts';

const TOPIC = 'mesh/v1/home/d1/state';
const COUNT = 700;
const NUMBERS = Array.from({ length: COUNT }, (_, at) => at);

interface How {
  qos?: 1 | 2;
  retain?: boolean;
}

/** More than a gateway's queue holds, each so large that a few are all that waits for the disk. The last of the brokers has the publisher. */
async function publishAll({ qos = 1, retain = false }: How = {}, brokers = 1, hotPath = true) {
  const limits = { sessionQueueMessagesMax: 400, inflightMessagesMax: 10 };
  const chain = await startChain(brokers, { hotPath, limits });
  const gateway = await RawClient.open(chain[0]?.port ?? 0, 'gateway', false);
  await gateway.subscribe(`$shard/${shardOfTopic(TOPIC)}/mesh/v1/#`, 1);
  gateway.acknowledges = false;
  const port = chain.at(-1)?.port ?? 0;
  const publisher = await RawClient.open(port, 'publisher');
  const message = { cmd: 'publish', topic: TOPIC, qos, retain, dup: false } as const;
  publisher.send(...NUMBERS.map((nth) => ({ ...message, payload: `${nth}`.padEnd(60_000), messageId: nth + 1 })));
  return { gateway, publisher, port };
}

/** Acknowledges some two hundred a second, until it has had so many. */
async function work(gateway: RawClient, from: number, until: number): Promise<void> {
  for (let done = from; done < until; ) {
    const taken = gateway.delivered.slice(done, done + 3);
    done += taken.length;
    gateway.send(...taken.map(({ messageId = 0 }) => ({ cmd: 'puback', messageId }) as const));
    await new Promise((resolve) => setTimeout(resolve, 15));
  }
}

const numbersOf = ({ delivered }: RawClient): number[] => delivered.map(({ payload }) => Number(payload));

describe('a gateway that does not keep up', () => {
  it.each<[string, How, number, boolean]>([
    ['publishers wait', {}, 1, true],
    ['publishers of QoS 2 wait', { qos: 2 }, 1, true],
    ['publishers of retained messages wait', { retain: true }, 1, true],
    ['publishers wait, without the hot path too', {}, 1, false],
    ['the links wait, with what was published at other brokers', {}, 3, true],
  ])('%s, so that nothing that was acknowledged is dropped', async (_, how, brokers, hotPath) => {
    const { gateway, publisher } = await publishAll(how, brokers, hotPath);
    await work(gateway, 0, COUNT);
    expect(numbersOf(gateway)).toEqual(NUMBERS);
    await eventually(() => expect(publisher.count(how.qos === 2 ? 'pubcomp' : 'puback')).toBe(COUNT));
  });

  it('holds publishers back for 2 s after its last acknowledgement', () => {
    const clock = new VirtualClock();
    const backpressure = new Backpressure({
      clock,
      bounds: { messagesMax: 400, bytesMax: 1e9 },
      isConnected: () => true,
    });
    backpressure.look([{ isGateway: true, queue: { waiting: 200, bytes: 0, landed: 60 } } as Session]);
    clock.advance(1_999);
    expect(backpressure.room()).toBeDefined();
    clock.advance(1);
    expect(backpressure.room()).toBeUndefined();
  });

  it('is waited for no longer when it stands still, and again as soon as it goes on', async () => {
    const { gateway, publisher } = await publishAll();
    await work(gateway, 0, 60);
    await eventually(() => expect(publisher.pubacks.length).toBeGreaterThan(300));
    await work(gateway, 60, 120);
    await eventually(() => expect(publisher.pubacks).toHaveLength(COUNT));
  });

  it('ends no connection of those who wait: their pings are answered', async () => {
    const { gateway, publisher, port } = await publishAll();
    await eventually(() => expect(publisher.pubacks.length).toBeGreaterThan(100));
    const device = await RawClient.open(port, 'device', true, 1);
    device.send({ cmd: 'publish', topic: TOPIC, payload: '0', qos: 1, retain: false, dup: false, messageId: 7 });
    const working = work(gateway, 0, 600);
    for (let pings = 1; pings <= 5; pings++) {
      device.send({ cmd: 'pingreq' });
      await eventually(() => expect(device.count('pingresp')).toBe(pings));
      await new Promise((resolve) => setTimeout(resolve, 400));
    }
    expect(device.isOpen).toBe(true);
    await working;
  });
});
