import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { SteppedClock } from '../../../support/stepped-clock.ts';
import { startBroker } from '../../support/harness.ts';
import { MemoryLog } from '../../support/memory-log.ts';
import { PacketClient } from '../../support/packet-client.ts';
import { newFolder } from '../../support/store.ts';

const { open } = PacketClient;
const session = (sessionExpiryInterval: number, clientId = 'app') => ({
  clientId,
  clean: false,
  properties: { sessionExpiryInterval },
});
const will = (payload: string, willDelayInterval: number) => ({
  topic: 'will',
  payload: Buffer.from(payload),
  properties: { willDelayInterval, messageExpiryInterval: 50, contentType: 'c' },
});

/** Wall time moves only by `skip`. */
class SkippingClock extends SteppedClock {
  #wallMs = Date.now();

  override wallMs(): number {
    return this.#wallMs;
  }

  skip(seconds: number): void {
    this.#wallMs += seconds * 1_000;
    this.advance(seconds * 1_000);
  }
}

describe('MQTT 5 expiry', () => {
  it('ends a session after the interval of CONNECT or DISCONNECT', async () => {
    const clock = new SkippingClock();
    const { port } = await startBroker({}, { clock });
    const visit = async (parts: Parameters<typeof open>[1], thenS: number, properties = {}): Promise<unknown> => {
      const client = await open(port, parts);
      await client.disconnect(0, properties);
      clock.skip(thenS);
      return client.connack?.sessionPresent;
    };
    expect(await visit({ ...session(100), clean: true }, 50)).toBe(false);
    expect(await visit(session(100), 150, { sessionExpiryInterval: 200 })).toBe(true);
    expect(await visit(session(100), 101)).toBe(true);
    expect(await visit(session(100), 0)).toBe(false);
    expect(await visit(session(0), 0)).toBe(true);
    expect(await visit(session(100), 0, { sessionExpiryInterval: 0 })).toBe(false);
    expect((await open(port, session(0xffff_ffff))).connack).toMatchObject({
      sessionPresent: false,
      properties: { sessionExpiryInterval: 7 * 86_400 },
    });
  });

  it.each([
    { atConnect: 900, atDisconnect: 10, sessionPresent: true },
    { atConnect: 10, atDisconnect: 900, sessionPresent: false },
  ])('uses the latest interval, $atConnect s, while earlier ones wait for a slow disk', async (each) => {
    const clock = new SkippingClock();
    class SlowLog extends MemoryLog {
      override async append(record: Uint8Array): Promise<number> {
        await new Promise<void>((resolve) => clock.setTimer(300, resolve));
        return super.append(record);
      }
    }
    const { port } = await startBroker({}, { clock, openJournal: async () => new SlowLog() });
    const visit = async (connectedS: number, offlineS: number, properties = {}): Promise<unknown> => {
      const client = await open(port, session(each.atConnect));
      clock.skip(connectedS);
      await client.disconnect(0, properties);
      clock.skip(offlineS);
      return client.connack?.sessionPresent;
    };
    await visit(0, 0);
    // This CONNECT's record is synced after its DISCONNECT, and the DISCONNECT's record after the next CONNECT.
    await visit(0.1, 0.3, { sessionExpiryInterval: each.atDisconnect });
    await visit(0.2, 20);
    expect(await visit(0, 0)).toBe(each.sessionPresent);
  });

  it('delays a will until its interval or the session ends, unless the client resumes', async () => {
    const clock = new SkippingClock();
    const { port } = await startBroker({}, { clock });
    const watcher = await (await open(port)).subscribe('will');
    for (const [id, expiryS, delayS] of [
      ['resumed', 900, 100],
      ['replaced', 900, 800],
      ['delayed', 900, 100],
      ['expired', 200, 800],
    ] as const) {
      // A DISCONNECT with only the reason code "disconnect with will message".
      await (await open(port, { ...session(expiryS, id), will: will(id, delayS) }))
        .send(Buffer.of(0xe0, 1, 4))
        .next('closed');
    }
    await open(port, session(900, 'resumed'));
    await open(port, { clientId: 'replaced' });
    for (const payload of ['replaced', 'delayed', 'expired']) {
      const message = await watcher.message();
      expect([message.payload, message.properties]).toEqual([payload, { messageExpiryInterval: 50, contentType: 'c' }]);
      await watcher.expectIdle();
      clock.skip(101);
    }
  });

  it.each(['checkpoint', 'journal'])(
    'keeps properties, options and timers over a restart from the %s',
    async (source) => {
      const clock = new SkippingClock();
      const first = await startBroker({}, { clock });
      await (await (await open(first.port, session(900))).subscribe('t/+', { rap: true }, 5)).disconnect();
      await (await open(first.port, session(100, 'brief'))).disconnect();
      await (await open(first.port, { ...session(900, 'lost'), will: will('lost', 300) })).disconnect(4);
      const publisher = await open(first.port);
      for (const retain of [false, true]) {
        await publisher.publish('t/stale', 'x', { retain, properties: { messageExpiryInterval: 100 } });
        await publisher.publish('t/fresh', 'x', {
          retain,
          properties: { messageExpiryInterval: 500, contentType: 'c' },
        });
      }
      await first.stop();
      const folder = source === 'checkpoint' ? first.dataDir : await newFolder();
      if (source === 'journal') await cp(join(first.dataDir, 'journal'), join(folder, 'journal'), { recursive: true });
      clock.skip(200);
      const { port } = await startBroker({}, { clock }, folder);
      const client = await open(port, session(900));
      const properties = { messageExpiryInterval: 300, contentType: 'c', subscriptionIdentifier: 5 };
      for (const retain of [false, true])
        expect(await client.message()).toMatchObject({ topic: 't/fresh', retain, properties });
      const watcher = await (await open(port)).subscribe('t/+', {}, 5);
      expect(await watcher.message()).toMatchObject({ topic: 't/fresh', properties });
      await watcher.subscribe('will');
      expect((await open(port, session(100, 'brief'))).connack?.sessionPresent).toBe(false);
      clock.skip(101);
      expect(await watcher.message()).toMatchObject({ payload: 'lost', properties: { messageExpiryInterval: 50 } });
    },
  );

  it('resends within the Receive Maximum of the new connection', async () => {
    const { port } = await startBroker();
    const [first, publisher] = [await (await open(port, session(900))).subscribe('t'), await open(port)];
    for (const payload of ['a', 'b']) await Promise.all([publisher.publish('t', payload), first.message()]);
    const second = await open(port, { ...session(0), properties: { receiveMaximum: 1 } });
    const { messageId = 0 } = await second.message();
    await second.expectIdle();
    expect(await second.send({ cmd: 'puback', messageId }).message()).toMatchObject({ payload: 'b', dup: true });
  });
});
