/*
 * Preloaded into each thread of the demo's gateways, and nowhere else. It puts a faulty network and clock under unchanged gateway
 * code. The state comes from the supervisor and lives only in memory, so no fault outlasts the process.
 */
import dgram from 'node:dgram';
import net from 'node:net';
import { getEnvironmentData, isMainThread, setEnvironmentData } from 'node:worker_threads';
import { SlewedClock } from '../../../../core/device/clock-sync/mesh-time/index.ts';

/** An empty message ends a cut. */
export interface HookMessage {
  /** Drops all traffic but that to this TCP port: the gateway's API, through which the console watches it. */
  cutExceptPort?: number;
  /** Moves the gateway's mesh clock once. Only clock sync brings it back. */
  clockAheadMs?: number;
}

const SHARED = 'lattice-demo-fault';
const [CUT_EXCEPT_PORT, CLOCK_AHEAD_MS] = [0, 1];
if (isMainThread) setEnvironmentData(SHARED, new Int32Array(new SharedArrayBuffer(8)));
const state = getEnvironmentData(SHARED) as Int32Array;
if (isMainThread)
  process.on('message', ({ cutExceptPort = 0, clockAheadMs = 0 }: HookMessage) =>
    state.set([cutExceptPort, clockAheadMs]),
  );

// Berkeley compares mesh clocks, which run on the monotonic clock, so a wrong Date.now() would make no outlier.
const { follow } = SlewedClock.prototype;
SlewedClock.prototype.follow = function (...correction) {
  follow.apply(this, correction);
  this.shift(Atomics.exchange(state, CLOCK_AHEAD_MS, 0));
};

/** During a cut, skips the calls of a method for which `drops` returns true. */
function intercept<T extends object>(
  prototype: T,
  method: keyof T,
  drops: (self: T, args: unknown[]) => boolean,
): void {
  const original = prototype[method] as (...args: unknown[]) => unknown;
  Reflect.set(prototype, method, function (this: T, ...args: unknown[]) {
    return state[CUT_EXCEPT_PORT] !== 0 && drops(this, args) ? false : original.apply(this, args);
  });
}

/** Closes a TCP connection, and returns whether it did. Pipes, such as the log's, have no port. */
function sever(socket: net.Socket): boolean {
  const isCut = socket.connecting || ![undefined, state[CUT_EXCEPT_PORT]].includes(socket.localPort);
  if (isCut) socket.destroy();
  return isCut;
}

intercept(net.Socket.prototype, 'push', sever);
intercept(net.Socket.prototype, 'write', (socket) => {
  sever(socket);
  // The write goes on to the closed socket, which reports the failure to its callback.
  return false;
});
intercept(dgram.Socket.prototype, 'emit', (_socket, [event]) => event === 'message');
intercept(dgram.Socket.prototype, 'send', (_socket, args) => {
  const onSent = args.at(-1);
  if (typeof onSent === 'function') process.nextTick(onSent, null);
  return true;
});
