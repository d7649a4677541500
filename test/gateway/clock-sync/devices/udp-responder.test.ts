import { createSocket, Socket } from 'node:dgram';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { derivedPassword } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { UdpTime } from '../../../../core/device/clock-sync/mesh-clock/index.ts';
import {
  decodeAnswerPacket,
  encodeQuestionPacket,
  TIME_PACKET_BYTES,
  timePacketKey,
} from '../../../../core/device/clock-sync/mesh-time/index.ts';
import { UdpResponder } from '../../../../gateway/clock-sync/devices/index.ts';
import { expectSameTime } from '../../../support/clock-reading.ts';
import { eventually } from '../../../support/eventually.ts';

const SITE_KEY = 'a site key of some length';
/** Base of mesh time, chosen far from the machine's wall clock. */
const MESH_MS = 1_000_000_000_000;
const passwordOf = (device: string): string => derivedPassword(SITE_KEY, 'device', device);
const keyOf = (device: string) => timePacketKey(passwordOf(device));
const idOf = (number: number): string => number.toString(16).padStart(16, '0');

let answers: UdpResponder;
let socket: Socket;
const clients: UdpTime[] = [];

const serve = async (port = 0): Promise<UdpResponder> => {
  const made = new UdpResponder({
    name: 'gateway-1',
    siteKey: SITE_KEY,
    listen: { host: '127.0.0.1', port },
    clock: systemClock,
    meshAt: (monotonicMs) => ({ ms: MESH_MS + monotonicMs, uncertaintyMs: 0.5, kind: 'absolute' }),
  });
  await made.start();
  return made;
};

beforeEach(async () => {
  answers = await serve();
  socket = createSocket('udp4');
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.stop();
  socket.close();
  await answers.stop();
});

function send(bytes: Uint8Array): void {
  socket.send(bytes, answers.port ?? 0, '127.0.0.1');
}

async function answerTo(bytes: Uint8Array): Promise<Buffer> {
  send(bytes);
  const [answer] = (await once(socket, 'message')) as [Buffer];
  return answer;
}

function client(ports: (number | undefined)[], password = passwordOf('pi')): UdpTime {
  const made = new UdpTime({
    clock: systemClock,
    random: seededRandom('udp'),
    device: 'pi',
    password,
    servers: ports.map((port) => ({ host: '127.0.0.1', port: port ?? 0 })),
    follower: { spacingMs: 5, answerTimeoutMs: 100, intervalMsMin: 50 },
  });
  clients.push(made);
  made.start();
  return made;
}

describe('UdpResponder', () => {
  it('survives a request from source port 0', async () => {
    const bind = vi.spyOn(Socket.prototype, 'bind');
    const others = await serve();
    const [listening] = bind.mock.contexts as [Socket];
    bind.mockRestore();
    const question = encodeQuestionPacket('pi', { id: idOf(1), t1Ms: 1 }, keyOf('pi'));
    const from = { address: '127.0.0.1', family: 'IPv4', port: 0, size: question.length } as const;
    expect(() => listening.emit('message', question, from)).not.toThrow();
    await others.stop();
  });

  it('answers an authenticated device with a response of the request size', async () => {
    const before = systemClock.monotonicMs();
    const bytes = await answerTo(encodeQuestionPacket('pi', { id: idOf(1), t1Ms: before }, keyOf('pi')));
    const decoded = decodeAnswerPacket(bytes, 'pi', keyOf('pi'));
    expect(decoded).toMatchObject({
      answer: { id: idOf(1), t1Ms: before, uncertaintyMs: 0.5, kind: 'absolute', serverId: 'gateway-1' },
    });
    const { t2Ms, t3Ms } = (decoded as { answer: { t2Ms: number; t3Ms: number } }).answer;
    expect(t2Ms).toBeGreaterThanOrEqual(MESH_MS + before - 0.01);
    expect(t3Ms).toBeGreaterThanOrEqual(t2Ms);
    expect(bytes).toHaveLength(TIME_PACKET_BYTES);
  });

  it('drops and counts forged, malformed and replayed requests', async () => {
    const good = encodeQuestionPacket('pi', { id: idOf(1), t1Ms: 0 }, keyOf('pi'));
    await answerTo(good);
    const heard: Buffer[] = [];
    socket.on('message', (bytes) => heard.push(bytes));
    send(good);
    send(encodeQuestionPacket('pi', { id: idOf(2), t1Ms: 0 }, keyOf('other')));
    send(good.subarray(1));
    send(Buffer.concat([good, Buffer.from('x')]));
    send(Buffer.alloc(TIME_PACKET_BYTES, 0xff));
    await eventually(() => expect(answers.counts).toEqual({ answered: 1, malformed: 3, forged: 1, replayed: 1 }));
    // Loopback keeps datagrams in order, so any earlier response would arrive before this one.
    send(encodeQuestionPacket('pi2', { id: idOf(3), t1Ms: 0 }, keyOf('pi2')));
    await eventually(() => expect(heard).toHaveLength(1));
    expect(decodeAnswerPacket(heard[0] as Buffer, 'pi2', keyOf('pi2'))).toHaveProperty('answer');
  });

  it('reports that its port is in use', async () => {
    await expect(serve(answers.port)).rejects.toMatchObject({ code: 'PORT_TAKEN' });
  });
});

describe('UdpTime', () => {
  it('follows a gateway within its stated uncertainty', async () => {
    const { clock } = client([answers.port]);
    expect(clock.uncertaintyMs()).toBe(Number.POSITIVE_INFINITY);
    expectSameTime(() => clock.wallMs(), Date.now);
    await eventually(() => expect(clock.isSynchronised).toBe(true));
    expectSameTime(
      () => clock.now().ms,
      () => MESH_MS + systemClock.monotonicMs(),
      clock.uncertaintyMs() + 1,
    );
    await eventually(() => expect(clock.uncertaintyMs()).toBeLessThan(50));
    expect(clock.now().kind).toBe('absolute');
    expect(clock.serverId).toBe('gateway-1');
  });

  it('goes to another gateway when one is silent', async () => {
    const dead = createSocket('udp4');
    dead.bind(0, '127.0.0.1');
    await once(dead, 'listening');
    const { clock } = client([(dead.address() as AddressInfo).port, answers.port]);
    await eventually(() => expect(clock.isSynchronised).toBe(true));
    dead.close();
  });

  it('trusts only holders of its key, and counts replayed and unsolicited responses', async () => {
    const liar = createSocket('udp4');
    liar.bind(0, '127.0.0.1');
    await once(liar, 'listening');
    // A relay that forwards requests, duplicates each real response, and adds a forged one with an invalid MAC.
    const onward = createSocket('udp4');
    let asker = 0;
    liar.on('message', (bytes, { port }) => {
      asker = port;
      onward.send(bytes, answers.port ?? 0, '127.0.0.1');
    });
    onward.on('message', (bytes) => {
      const forged = Buffer.from(bytes);
      forged.writeDoubleBE(MESH_MS * 2, 152);
      for (const one of [forged, bytes, bytes]) liar.send(one, asker, '127.0.0.1');
    });
    const { clock } = client([(liar.address() as AddressInfo).port]);
    await eventually(() => expect(clock.counts.replayed).toBeGreaterThan(8));
    expect(clock.counts.malformed).toBeGreaterThan(8);
    expectSameTime(
      () => clock.wallMs(),
      () => MESH_MS + systemClock.monotonicMs(),
      1_000,
    );
    liar.close();
    onward.close();
  });

  it('gets no response with a wrong password', async () => {
    const { clock } = client([answers.port], passwordOf('other'));
    await eventually(() => expect(answers.counts.forged).toBeGreaterThan(8));
    expect(clock.isSynchronised).toBe(false);
  });
});

it('answers the key of a previous site key during its grace period only', async () => {
  await answers.stop();
  const previous = (siteKey: string, graceUntilMs: number) => ({ siteKey, replacedMs: 0, graceUntilMs });
  answers = new UdpResponder({
    name: 'gateway-1',
    siteKey: 'the next key',
    listen: { host: '127.0.0.1', port: 0 },
    clock: systemClock,
    previousSiteKeys: [previous('an expired key', 1), previous(SITE_KEY, Number.MAX_SAFE_INTEGER)],
    meshAt: () => ({ ms: MESH_MS, uncertaintyMs: 0.5, kind: 'absolute' }),
  });
  await answers.start();
  const keyFrom = (siteKey: string) => timePacketKey(derivedPassword(siteKey, 'device', 'pi'));
  send(encodeQuestionPacket('pi', { id: idOf(9), t1Ms: 1 }, keyFrom('an expired key')));
  for (const [id, key] of [SITE_KEY, 'the next key'].map(keyFrom).entries()) {
    const answer = await answerTo(encodeQuestionPacket('pi', { id: idOf(id), t1Ms: 1 }, key));
    expect(decodeAnswerPacket(answer, 'pi', key)).toHaveProperty('answer');
  }
  expect(answers.counts).toMatchObject({ answered: 2, forged: 1 });
});
