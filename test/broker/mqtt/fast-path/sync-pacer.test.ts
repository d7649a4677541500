import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/time/index.ts';
import { credentials, startBroker } from '../../support/harness.ts';
import { MemoryLog } from '../../support/memory-log.ts';
import { PacketClient, publishPacket } from '../../support/packet-client.ts';

const topicOf = (device: number): string => `mesh/v1/home/d${device}/state`;
const V4 = { protocolVersion: 4 } as const;

/** A broker on a frozen clock that has just synced its journal, with three sensors that published a second ago. */
async function fleet() {
  const clock = new VirtualClock();
  const journal = new MemoryLog();
  const broker = await startBroker({ hotPath: true }, { clock, openJournal: async () => journal });
  const open = (): Promise<PacketClient> => PacketClient.open(broker.port, V4);
  const [first, second, third] = [await open(), await open(), await open()];
  for (const [device, sensor] of [first, second, third].entries()) await sensor.publish(topicOf(device), 'old');
  clock.advance(1_000);
  await third.publish(topicOf(2), 'after a quiet interval');
  const recordsWith = (text: string): number =>
    journal.records.filter(({ payload }) => Buffer.from(payload).includes(text)).length;
  /** Resolves once the broker has read the reading without acknowledging it. */
  const gather = async (sensor: PacketClient, device: number): Promise<void> => {
    await sensor.send(publishPacket(topicOf(device), 'paced')).expectIdle();
    await sensor.expectIdle();
  };
  return { ...broker, clock, journal, open, first, second, third, recordsWith, gather };
}

describe('readings at sensor pace', () => {
  it('share one record per interval, and are acknowledged only after its sync', async () => {
    const { clock, journal, first, second, recordsWith, gather } = await fleet();
    await gather(first, 0);
    clock.advance(249);
    await gather(second, 1);
    expect(recordsWith('paced')).toBe(0);
    journal.hold();
    clock.advance(1);
    expect(recordsWith('paced')).toBe(1);
    await first.expectIdle();
    journal.release();
    await Promise.all([first.next('puback'), second.next('puback')]);
    expect(recordsWith('paced')).toBe(1);
  });

  type Fleet = Awaited<ReturnType<typeof fleet>>;
  it.each<[string, (site: Fleet) => Promise<unknown>]>([
    ['a reading right after a PUBACK', ({ third }) => third.publish(topicOf(2), 'next')],
    ["a connection's first reading", async ({ open }) => (await open()).publish(topicOf(3), 'awake')],
    ['a command', ({ second }) => second.publish('cmnd/lamp/POWER', 'ON')],
    ['a retained reading', ({ second }) => second.publish(topicOf(1), 'kept', { retain: true })],
    ['QoS 2', ({ second }) => second.send(publishPacket(topicOf(1), 'once', { qos: 2 })).next('pubrec')],
    ['a backlog', ({ second }) => second.send(...Array(8).fill(publishPacket(topicOf(1), 'late'))).next('puback')],
    [
      'a reading with a subscriber',
      async ({ open, second }) => {
        await (await open()).subscribe(topicOf(1));
        await second.publish(topicOf(1), 'motion');
      },
    ],
    ['a shutdown', ({ stop }) => stop()],
  ])('neither delay nor stay behind %s', async (_name, act) => {
    const site = await fleet();
    await site.gather(site.first, 0);
    await act(site);
    await site.first.next('puback');
    expect(site.recordsWith('paced')).toBe(1);
  });

  it('are batched while only the console watches', async () => {
    const { port, clock, first, gather } = await fleet();
    const { password, ...login } = credentials('console', 'console-1');
    const page = await PacketClient.open(port, { ...V4, ...login, password: Buffer.from(password) });
    await page.subscribe(topicOf(0));
    await gather(first, 0);
    clock.advance(250);
    expect((await page.message()).payload).toBe('paced');
  });
});
