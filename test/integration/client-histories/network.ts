import { AsyncLocalStorage } from 'node:async_hooks';
import { Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { io, withIo } from '../../../core/base/command/io.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { Patches } from '../../support/in-process/patches.ts';
import type { Fault } from './history.ts';

/** The host of the MQTT clients. The hosts of the nodes count from 1. */
export const CLIENTS = 0;
const PORTS_PER_NODE = 64;
/** A broker's keep-alive runs in real time, so the network closes the broker's end this long after an unreachable client has left. */
const KEEP_ALIVE_MS = 4_000;

interface Route {
  from: number;
  to: number;
  port: number;
}

interface Wire extends Route {
  ends: Map<number, Socket>;
  /** One of its hosts has died. */
  isBroken: boolean;
  flush(): void;
}

/**
 * The machines and the network of nodes that run in this process. Code belongs to the host that started it. Every TCP connection between
 * two hosts passes through a relay, which holds its bytes during a fault, as TCP's retransmission would. A paused node's timers wait too.
 */
export class Network {
  readonly #portBases: number[];
  readonly #latencyMs: number;
  readonly #host = new AsyncLocalStorage<number | undefined>();
  readonly #patches = new Patches();
  readonly #relay = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => void this.#accept(socket));
  /** By the port of the socket that dialled. */
  readonly #routes = new Map<number | undefined, Route>();
  readonly #wires = new Set<Wire>();
  readonly #faults = new Set<Fault>();
  readonly #heldTimers = new Map<() => void, number>();

  constructor(portBases: number[], latencyMs: number) {
    this.#portBases = portBases;
    this.#latencyMs = latencyMs;
  }

  /** Call it after the TestClock is installed. */
  async start(): Promise<void> {
    await once(this.#relay.listen(0, '127.0.0.1'), 'listening');
    this.#patchSockets((this.#relay.address() as AddressInfo).port);
    const { setTimer } = systemClock;
    this.#patches.assign(systemClock, {
      setTimer: (delayMs, callback, precision) => {
        const [host, owner] = [this.#host.getStore(), io()];
        const fire = (): void => this.#host.run(host, () => withIo(owner, callback));
        const due = (): unknown => (host && this.#has(host, 'pause') ? this.#heldTimers.set(fire, host) : fire());
        const timer = setTimer(delayMs, due, precision);
        return { cancel: () => void (this.#heldTimers.delete(fire) || timer.cancel()) };
      },
    });
  }

  stop(): void {
    this.#patches.undo();
    this.#relay.close();
    for (const { ends } of this.#wires) for (const socket of ends.values()) socket.destroy();
  }

  on<T>(host: number, work: () => T): T {
    return this.#host.run(host, work);
  }

  begin(fault: Fault): void {
    this.#faults.add(fault);
    if (fault.kind !== 'kill' && fault.kind !== 'crash') return;
    for (const wire of this.#wires) {
      wire.isBroken ||= wire.from === fault.node || wire.to === fault.node;
      wire.ends.get(fault.node)?.destroy();
      wire.flush();
    }
  }

  end(fault: Fault): void {
    this.#faults.delete(fault);
    for (const [fire, host] of this.#heldTimers) if (!this.#has(host, 'pause') && this.#heldTimers.delete(fire)) fire();
    for (const wire of this.#wires) wire.flush();
  }

  #has(host: number, ...kinds: Fault['kind'][]): boolean {
    return [...this.#faults].some(({ node, kind }) => node === host && kinds.includes(kind));
  }

  #isCut(a: number, b: number): boolean {
    return [...this.#faults].some(({ kind, node, peer }) => {
      if (node !== a && node !== b) return false;
      const other = node === a ? b : a;
      return kind === 'partition' ? other !== CLIENTS && other === (peer ?? other) : ['unplug', 'crash'].includes(kind);
    });
  }

  #hostOf(port: number): number | undefined {
    return this.#portBases.findIndex((base) => port >= base && port < base + PORTS_PER_NODE) + 1 || undefined;
  }

  #patchSockets(relayPort: number): void {
    const network = this;
    const { connect: dial } = Socket.prototype;
    const { emit } = UdpSocket.prototype;
    this.#patches.assign<object>(Socket.prototype, {
      connect(this: Socket, ...args: unknown[]) {
        // `net.connect` passes its arguments in one array.
        const list = (Array.isArray(args[0]) ? args[0] : args) as [{ port?: number | string; host?: string }];
        const port = Number(list[0].port);
        const [from, to] = [network.#host.getStore(), network.#hostOf(port)];
        if (from !== undefined && to !== undefined && from !== to) {
          list[0] = { ...list[0], host: '127.0.0.1', port: relayPort };
          this.prependOnceListener('connect', () => network.#routes.set(this.localPort, { from, to, port }));
        }
        return Reflect.apply(dial, this, args);
      },
    });
    this.#patches.assign<object>(UdpSocket.prototype, {
      emit(this: UdpSocket, ...args: [event: string, datagram: Buffer, sender: { port: number }]) {
        const [from, to] =
          args[0] === 'message' ? [args[2], this.address()].map(({ port }) => network.#hostOf(port)) : [];
        const isLost =
          from && to && (network.#isCut(from, to) || [from, to].some((host) => network.#has(host, 'pause', 'kill')));
        return isLost || Reflect.apply(emit, this, args);
      },
    });
  }

  async #accept(near: Socket): Promise<void> {
    near.on('error', () => {});
    const { remotePort } = near;
    if (!this.#routes.has(remotePort)) await new Promise(setImmediate);
    const route = this.#routes.get(remotePort);
    this.#routes.delete(remotePort);
    if (route === undefined) near.destroy();
    else this.#host.run(undefined, () => this.#join(near, route));
  }

  #join(near: Socket, route: Route): void {
    const { from, to, port } = route;
    const ends = new Map([[from, near]]);
    const queue: { host: number; chunk: Buffer | undefined }[] = [];
    let isEstablished = false;
    const flush = (): void => {
      if (this.#isCut(from, to)) return;
      if (wire.isBroken || (!isEstablished && near.readableEnded)) {
        for (const [host, socket] of ends) if (!this.#has(host, 'pause') && ends.delete(host)) socket.destroy();
        if (ends.size === 0) this.#wires.delete(wire);
        return;
      }
      // The kernel of a paused node still accepts connections and bytes.
      isEstablished = true;
      if (!ends.has(to) && !this.#has(to, 'pause')) {
        const far = this.#host.run(undefined, () =>
          connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true }),
        );
        ends.set(to, far);
        forward(far, from);
      }
      for (const item of queue.splice(0)) {
        if (this.#has(item.host, 'pause')) queue.push(item);
        else if (item.chunk) ends.get(item.host)?.write(item.chunk);
        else ends.get(item.host)?.end();
      }
      if (ends.size === 2 && [...ends.values()].every(({ destroyed }) => destroyed)) this.#wires.delete(wire);
    };
    const forward = (socket: Socket, host: number): void => {
      const send = (chunk?: Buffer): void => {
        queue.push({ host, chunk });
        if (this.#latencyMs === 0) flush();
        else systemClock.setTimer(this.#latencyMs, flush);
      };
      socket
        .on('data', send)
        .on('end', send)
        .on('error', () => send());
    };
    const isBroken = [from, to].some((host) => this.#has(host, 'kill', 'crash'));
    const wire: Wire = { ...route, ends, isBroken, flush };
    this.#wires.add(wire);
    forward(near, to);
    const expire = (): unknown => this.#has(to, 'unplug') && !this.#has(to, 'pause') && ends.get(to)?.destroy();
    if (from === CLIENTS) near.once('end', () => systemClock.setTimer(KEEP_ALIVE_MS, expire));
    flush();
  }
}
