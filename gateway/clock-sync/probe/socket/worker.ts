/** The worker thread that owns the UDP socket. It timestamps, paces and answers probes independently of the main thread. */
import { createSocket } from 'node:dgram';
import { V4MAPPED } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { isIPv4, isIPv6 } from 'node:net';
import { performance } from 'node:perf_hooks';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { errnoOf, messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, systemClock } from '../../../../core/base/time/index.ts';
import { PeerAddresses } from '../../../cluster/datagram/index.ts';
import { ProbeDriver } from '../driver.ts';
import { LoopLag } from '../loop-lag.ts';
import type { FromWorker, ToWorker, WorkerSettings } from './messages.ts';

const REPORT_INTERVAL_MS = 1_000;

export async function runThread(main: MessagePort, { own, boot, key, listen, limits }: WorkerSettings): Promise<void> {
  const family = isIPv6(listen.host) ? 6 : 4;
  const lag = new LoopLag(systemClock.monotonicMs());

  function tell(message: FromWorker): void {
    main.postMessage(message);
  }

  let isReportDue = false;

  /** Schedules one report of the counters. They change only in a callback, so an idle thread needs no periodic timer. */
  function reportSoon(): void {
    if (isReportDue) return;
    isReportDue = true;
    clock.setTimer(REPORT_INTERVAL_MS, () => {
      isReportDue = false;
      tell({ type: 'report', counters: driver.counters(), refusals: driver.refusals() });
    });
  }

  function enterAt(nowMs: number): number {
    reportSoon();
    return lag.enter(nowMs, performance.eventLoopUtilization().idle);
  }

  /** Wraps a callback so that its run time counts towards the event loop lag. */
  function accounted<Arguments extends unknown[]>(callback: (...args: Arguments) => void) {
    return (...args: Arguments): void => {
      enterAt(systemClock.monotonicMs());
      callback(...args);
      lag.leave(systemClock.monotonicMs());
    };
  }

  const clock: Clock = {
    ...systemClock,
    setTimer: (delayMs, callback) => systemClock.setTimer(delayMs, accounted(callback)),
  };

  /** An IPv6 socket needs IPv4 addresses as ::ffff:a.b.c.d, and Node's lookup does not map a literal address. */
  async function addressOf(host: string): Promise<string> {
    const { address } = await lookup(host, family === 4 ? { family } : { family, hints: V4MAPPED });
    return family === 6 && isIPv4(address) ? `::ffff:${address}` : address;
  }

  const addresses = new PeerAddresses({
    clock,
    lookup: addressOf,
    onUnresolved: (peer, host, reason) => tell({ type: 'unresolved', peer, host, reason }),
  });

  const socket = createSocket({
    type: `udp${family}`,
    // Addresses are resolved in advance; Node's default lookup would delay each send asynchronously.
    lookup: (address, _options, callback) => callback(null, address, family),
  });
  main.once('close', () => {
    onMain({ type: 'peers', peers: [] });
    socket.close();
  });

  const driver = new ProbeDriver({
    path: 'udp',
    own,
    boot,
    key,
    clock,
    limits,
    send: (peer, bytes) => {
      const to = addresses.of(peer);
      return to !== undefined && send(bytes, to);
    },
    onExchange: (exchange) => tell({ type: 'exchange', exchange }),
    onUnanswered: (unanswered) => tell({ type: 'unanswered', unanswered }),
  });

  /** Returns false for port 0: a datagram can have that source port, and Node throws when sending to it. */
  function send(bytes: Buffer, to: { address: string; port: number }): boolean {
    if (to.port === 0) return false;
    // A send error is treated like packet loss: the probe stays unanswered.
    socket.send(bytes, to.port, to.address, () => {});
    return true;
  }

  socket.on('message', (bytes, from) => {
    const receivedMs = systemClock.monotonicMs();
    const waitedMsMax = enterAt(receivedMs);
    driver.receive({
      bytes,
      address: `${from.address}:${from.port}`,
      receivedMs,
      waitedMsMax,
      reply: (answer) => send(answer, from),
    });
    lag.leave(systemClock.monotonicMs());
  });

  function onMain(message: ToWorker): void {
    switch (message.type) {
      case 'peers':
        addresses.setPeers(message.peers);
        driver.setPeers(message.peers.map(({ name }) => name));
        break;
      case 'probe':
        driver.probe(message.peer, message.count, message.spacingMs);
        break;
    }
  }

  function bind(address: string): Promise<void> {
    return new Promise((resolve, reject) => {
      socket.once('error', reject);
      socket.bind({ address, port: listen.port, exclusive: true }, () => {
        socket.off('error', reject);
        resolve();
      });
    });
  }

  try {
    await bind(await addressOf(listen.host));
    // Any later error ends the thread; the main thread starts another.
    main.on('message', accounted(onMain));
    tell({ type: 'listening', port: socket.address().port });
  } catch (error) {
    tell({ type: 'listenFailed', errno: errnoOf(error), reason: messageOf(error) });
    main.close();
  }
}

if (parentPort) await runThread(parentPort, workerData);
