/** A DelayProxy's worker thread, which delays datagrams with an accuracy of a few microseconds. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import type { DelayWorkerData } from './delay-proxy.ts';

const HOST = '127.0.0.1';
/** Timers can be this late, so the end of each delay is polled. */
const TIMER_MS = 2;
/** Beyond this many clients the oldest is evicted, and its responses are lost. */
const CLIENTS_MAX = 64;

interface Waiting {
  dueMs: number;
  send: () => void;
}

const main = parentPort as MessagePort;
const { targetPort, baseMs, jitterMs, seed, asked } = workerData as DelayWorkerData;
const random = seededRandom(`delay/${seed}`);
const draws = { toTarget: random.fork('toTarget'), fromTarget: random.fork('fromTarget') };
/** Sorted by due time. */
const waiting: Waiting[] = [];
let isArmed = false;

function delayMs(direction: keyof typeof draws): number {
  return baseMs - Math.log(1 - draws[direction].next()) * jitterMs;
}

function later(direction: keyof typeof draws, arrivedMs: number, send: () => void): void {
  const dueMs = arrivedMs + delayMs(direction);
  const at = waiting.findIndex((other) => other.dueMs > dueMs);
  waiting.splice(at < 0 ? waiting.length : at, 0, { dueMs, send });
  arm();
}

function arm(): void {
  const next = waiting[0];
  if (isArmed || next === undefined) return;
  isArmed = true;
  const leftMs = next.dueMs - systemClock.monotonicMs();
  if (leftMs > 2 * TIMER_MS) setTimeout(onDue, leftMs - TIMER_MS);
  else setImmediate(onDue);
}

function onDue(): void {
  isArmed = false;
  while (waiting[0] !== undefined && waiting[0].dueMs <= systemClock.monotonicMs()) waiting.shift()?.send();
  arm();
}

const front = createSocket('udp4');
/** One upstream socket per client, to route responses back. */
const backs = new Map<number, Socket>();

function backOf(clientPort: number): Socket {
  const known = backs.get(clientPort);
  if (known !== undefined) return known;
  const back = createSocket('udp4');
  back.bind(0, HOST);
  back.on('message', (bytes) =>
    later('fromTarget', systemClock.monotonicMs(), () => front.send(bytes, clientPort, HOST)),
  );
  backs.set(clientPort, back);
  if (backs.size > CLIENTS_MAX) forgetOldest();
  return back;
}

function forgetOldest(): void {
  for (const [clientPort, back] of backs) {
    backs.delete(clientPort);
    back.close();
    return;
  }
}

front.on('message', (bytes, { port }) => {
  const arrivedMs = systemClock.monotonicMs();
  Atomics.add(asked, 0, 1);
  const back = backOf(port);
  later('toTarget', arrivedMs, () => {
    if (backs.get(port) === back) back.send(bytes, targetPort, HOST);
  });
});
front.bind(0, HOST);
await once(front, 'listening');
main.postMessage(front.address().port);
