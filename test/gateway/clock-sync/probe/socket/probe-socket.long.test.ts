import { type ChildProcess, fork } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../../../core/base/time/index.ts';
import type { Exchange, ProbeLimits, ProbeSocket, Unanswered } from '../../../../../gateway/clock-sync/probe/index.ts';
import { encodeProbe, PACKET_BYTES, probeKey } from '../../../../../gateway/clock-sync/probe/packet.ts';
import { eventually } from '../../../../support/eventually.ts';
import { skipWithoutIpv6 } from '../../../../support/ipv6.ts';
import { KEY, probeOf } from '../packets.ts';
import { holdUp } from './hold-up.ts';
import { newSocket } from './sockets.ts';

/** Maximum difference between two threads' clock readings. */
const CLOCK_GRAIN_MS = 0.005;
const open: ProbeSocket[] = [];
const children: ChildProcess[] = [];

afterEach(async () => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
  await Promise.all(open.splice(0).map((socket) => socket.stop()));
});

function openSocket(...args: Parameters<typeof newSocket>): ProbeSocket {
  const socket = newSocket(...args);
  open.push(socket);
  return socket;
}

/** Two sockets configured as each other's peers. */
async function pair(
  limits: Partial<ProbeLimits> = {},
): Promise<{ a: ProbeSocket; b: ProbeSocket; portA: number; portB: number }> {
  const a = openSocket('a', { limits });
  const b = openSocket('b', { limits });
  const [{ port: portA }, { port: portB }] = await Promise.all([a.start(), b.start()]);
  a.setPeers([{ name: 'b', host: '127.0.0.1', port: portB }]);
  b.setPeers([{ name: 'a', host: 'localhost', port: portA }]);
  return { a, b, portA, portB };
}

function collect(socket: ProbeSocket): Exchange[] {
  const exchanges: Exchange[] = [];
  socket.onExchange((exchange) => exchanges.push(exchange));
  return exchanges;
}

const roundTripMs = ({ t1Ms, t2Ms, t3Ms, t4Ms }: Exchange) => t4Ms - t1Ms - (t3Ms - t2Ms);
const offsetMs = ({ t1Ms, t2Ms, t3Ms, t4Ms }: Exchange) => (t2Ms - t1Ms + (t3Ms - t4Ms)) / 2;

/**
 * All threads and processes of a machine share one clock, so the true offset is 0: it lies within half the round trip of every
 * exchange. The clock benchmark measures how close to 0 it gets.
 */
function expectNoOffset(exchanges: readonly Exchange[]): void {
  for (const exchange of exchanges) {
    expect(roundTripMs(exchange)).toBeGreaterThan(0);
    expect(Math.abs(offsetMs(exchange))).toBeLessThan(roundTripMs(exchange) / 2 + CLOCK_GRAIN_MS);
  }
}

/**
 * Probes in bursts while this thread is blocked half of the time. Returns at least `wanted` exchanges. One of them falls entirely
 * within a block, which proves that the main thread did not timestamp it.
 */
async function measureBlocked(socket: ProbeSocket, peer: string, wanted: number): Promise<Exchange[]> {
  const exchanges = collect(socket);
  const blocks: { fromMs: number; toMs: number }[] = [];
  const wasBlocked = ({ t1Ms, t4Ms }: Exchange) => blocks.some(({ fromMs, toMs }) => fromMs < t1Ms && t4Ms < toMs);
  await eventually(async () => {
    socket.probe(peer, 16, 2);
    const fromMs = systemClock.monotonicMs();
    const heldMs = holdUp(blocks.length);
    blocks.push({ fromMs, toMs: systemClock.monotonicMs() });
    await setTimeout(heldMs);
    expect(exchanges.length).toBeGreaterThanOrEqual(wanted);
    expect(exchanges.some(wasBlocked)).toBe(true);
  });
  return exchanges;
}

describe('a socket for clock probes', () => {
  it('measures zero offset between two threads, with the main thread blocked half the time', async () => {
    const { a, b } = await pair();
    const exchanges = await measureBlocked(a, 'b', 160);
    expectNoOffset(exchanges);
    const [{ boot } = { boot: '' }] = exchanges;
    expect(boot).toMatch(/^[0-9a-f]{16}$/);
    expect(
      exchanges.every((exchange) => exchange.peer === 'b' && exchange.path === 'udp' && exchange.boot === boot),
    ).toBe(true);
    await eventually(() => {
      const { probesSent, exchanges: taken, unanswered, rejectedLag } = a.counters();
      expect(taken).toBe(exchanges.length);
      expect(taken + unanswered + rejectedLag).toBe(probesSent);
      expect(b.counters().answered).toBe(probesSent);
    });
  });

  it('measures zero offset to another process, with both main threads blocked half the time', async () => {
    const a = openSocket('a');
    const { port } = await a.start();
    const child = fork(fileURLToPath(new URL('socket-process.ts', import.meta.url)), [String(port)]);
    children.push(child);
    const [message] = await once(child, 'message');
    a.setPeers([{ name: 'b', host: '127.0.0.1', port: message.port }]);
    expectNoOffset(await measureBlocked(a, 'b', 160));
    const unanswered: Unanswered[] = [];
    a.onUnanswered((each) => unanswered.push(each));
    child.kill('SIGKILL');
    await once(child, 'exit');
    // Up to 16 probes of the previous burst may be unanswered too.
    a.probe('b', 20, 1);
    await eventually(() => {
      const probes = unanswered.reduce((sum, each) => sum + each.probes, 0);
      expect(probes).toBeGreaterThanOrEqual(20);
    });
  });

  it('answers only a valid probe, with a reply of the same size', async () => {
    const { b, portB } = await pair();
    const stranger = createSocket('udp4');
    const replies: Buffer[] = [];
    stranger.on('message', (bytes) => replies.push(bytes));
    const send = (bytes: Buffer) => stranger.send(bytes, portB, '127.0.0.1');
    const good = encodeProbe(probeOf({ sequence: 1 }), KEY);
    send(Buffer.from('nonsense'));
    send(encodeProbe(probeOf({ sequence: 2 }), probeKey('another key')));
    send(good);
    await eventually(() => expect(replies).toHaveLength(1));
    send(good);
    send(encodeProbe(probeOf({ sequence: 3, sender: { site: 'home', name: 'x' } }), KEY));
    await eventually(() =>
      expect(b.counters()).toMatchObject({
        answered: 1,
        refused: { malformed: 1, forged: 1, replayed: 1, unknownPeer: 1 },
      }),
    );
    const address = `127.0.0.1:${stranger.address().port}`;
    expect(b.refusals().map(({ reason, address, claims }) => [reason, address, claims])).toEqual([
      ['unknownPeer', address, 'home/x'],
      ['replayed', address, 'home/a'],
      ['forged', address, 'home/a'],
      ['malformed', address, undefined],
    ]);
    expect(replies.map(({ length }) => length)).toEqual([PACKET_BYTES]);
    stranger.close();
  });

  it('reports a port that is in use or unavailable', async () => {
    const other = createSocket('udp4').bind(0, '127.0.0.1');
    await once(other, 'listening');
    const { port } = other.address() as AddressInfo;
    const listen = { host: '127.0.0.1', port };
    await expect(openSocket('a', { listen }).start()).rejects.toMatchObject({
      code: 'PORT_TAKEN',
      message: expect.stringContaining(String(port)),
    });
    other.close();
    // A documentation address (RFC 5737) is never local.
    const elsewhere = { host: '192.0.2.1', port: 0 };
    await expect(openSocket('a', { listen: elsewhere }).start()).rejects.toMatchObject({
      code: 'PORT_UNUSABLE',
      message: expect.stringContaining('EADDRNOTAVAIL'),
    });
  });

  it('restarts its thread on the same port, and keeps its counters', async () => {
    // Cold threads often lag on a busy machine. This test is not about lag, so raise the limit.
    const { a, b, portB } = await pair({ lagMsMax: 1_000 });
    const exchanges = collect(a);
    await eventually(() => {
      a.probe('b', 1, 1);
      expect(Math.min(exchanges.length, b.counters().answered)).toBeGreaterThanOrEqual(4);
    });
    const before = { exchanges: exchanges.length, answered: b.counters().answered };
    const peers = [{ name: 'b', host: '127.0.0.1', port: portB }];
    for (const socket of [a, b]) {
      // Invalid input simulates a crash in the worker thread.
      socket.setPeers([null as never]);
      socket.setPeers(socket === a ? peers : [{ name: 'a', host: '127.0.0.1', port: 1 }]);
      await eventually(() => expect(socket.restarts).toBe(1));
    }
    // Packets that were in flight when `before` was taken may still arrive, so retry until both counters have advanced.
    await eventually(() => {
      a.probe('b', 1, 1);
      expect(exchanges.length).toBeGreaterThan(before.exchanges);
      expect(b.counters().answered).toBeGreaterThan(before.answered);
    });
    expect(b.counters().refused.replayed).toBe(0);
    expect(new Set(exchanges.map(({ boot }) => boot)).size).toBe(1);
  });

  it('fails sends at once while there is no thread, and can be stopped twice', async () => {
    const { a } = await pair();
    const unanswered: Unanswered[] = [];
    a.onUnanswered((each) => unanswered.push(each));
    await a.stop();
    await a.stop();
    a.probe('b', 5, 1);
    expect(unanswered).toEqual([{ peer: 'b', path: 'udp', probes: 5 }]);
    expect(a.counters().notSent).toBe(5);
  });

  it('survives a send failure to a peer', async () => {
    const { a } = await pair();
    const unanswered: Unanswered[] = [];
    a.onUnanswered((each) => unanswered.push(each));
    a.setPeers([{ name: 'b', host: '127.0.0.1', port: 0 }]);
    a.probe('b', 1, 1);
    await eventually(() => expect(a.counters()).toMatchObject({ probesSent: 0, notSent: 1 }));
    expect(unanswered).toEqual([{ peer: 'b', path: 'udp', probes: 1 }]);
    expect(a.restarts).toBe(0);
  });

  it('reaches peers over IPv6 and, on such a socket, over IPv4', async (context) => {
    skipWithoutIpv6(context);
    const a = openSocket('a', { listen: { host: '::', port: 0 } });
    const b = openSocket('b', { listen: { host: '::1', port: 0 } });
    const c = openSocket('c');
    const [onA, onB, onC] = await Promise.all([a, b, c].map((socket) => socket.start()));
    a.setPeers([
      { name: 'b', host: '::1', port: onB?.port as number },
      { name: 'c', host: '127.0.0.1', port: onC?.port as number },
    ]);
    for (const socket of [b, c]) socket.setPeers([{ name: 'a', host: 'localhost', port: onA?.port as number }]);
    const exchanges = collect(a);
    await eventually(() => {
      a.probe('b', 1, 1);
      a.probe('c', 1, 1);
      expect(new Set(exchanges.map(({ peer }) => peer))).toEqual(new Set(['b', 'c']));
    });
  });
});
