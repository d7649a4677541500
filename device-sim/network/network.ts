import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { hostOf, portOf } from '../../core/net/index.ts';
import type { NetworkConditions } from './conditions.ts';
import { DelayQueue, type Line } from './delay-queue.ts';

/** In-flight bytes per connection before backpressure applies. */
const HELD_BYTES_MAX = 256 * 1024;

interface Route {
  up: Line;
  down: Line;
  connections: Set<Connection>;
}

/** In-process network impairment for a fleet's broker connections. It wraps TCP; TLS runs on top. */
export class Network {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #routes = new Map<string, Route>();
  /** Conditions for brokers that have none of their own. */
  #everywhere: NetworkConditions | undefined;
  #opened = 0;

  constructor(deps: { clock: Clock; random: Random }) {
    this.#clock = deps.clock;
    this.#random = deps.random;
  }

  /** Undefined conditions restore a healthy network. A `broker` URL limits the conditions to that broker. */
  set(conditions: NetworkConditions | undefined, broker?: string): void {
    this.#everywhere = broker === undefined ? conditions : undefined;
    if (broker !== undefined) this.#route(broker);
    for (const [address, route] of this.#routes) {
      const its = broker === undefined || addressOf(broker) === address ? conditions : undefined;
      route.up.conditions = its;
      route.down.conditions = its;
      for (const connection of [...route.connections]) {
        if (its?.state === 'cut') connection.destroy(new Error('The network is cut.'));
        else connection.settle();
      }
    }
  }

  open(broker: string): Duplex {
    const route = this.#route(broker);
    const random = this.#random.fork(String(this.#opened++));
    const socket = connect({ host: hostOf(broker), port: portOf(broker) as number });
    const connection = new Connection(socket, route, { clock: this.#clock, random });
    route.connections.add(connection);
    connection.once('close', () => route.connections.delete(connection));
    if (route.up.conditions?.state === 'cut') connection.destroy(new Error('The network is cut.'));
    return connection;
  }

  #route(broker: string): Route {
    const address = addressOf(broker);
    const known = this.#routes.get(address);
    if (known !== undefined) return known;
    const line = (): Line => ({ conditions: this.#everywhere, freeAtMs: 0 });
    const route = { up: line(), down: line(), connections: new Set<Connection>() };
    this.#routes.set(address, route);
    return route;
  }
}

function addressOf(broker: string): string {
  return new URL(broker).host;
}

class Connection extends Duplex {
  readonly #socket: Socket;
  readonly #up: DelayQueue;
  readonly #down: DelayQueue;
  /** Resumes a write blocked by backpressure. */
  #onRoom: (() => void) | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(socket: Socket, route: Route, deps: { clock: Clock; random: Random }) {
    super();
    this.#socket = socket;
    this.#up = new DelayQueue(route.up, { ...deps, deliver: (chunk) => this.#send(chunk) });
    this.#down = new DelayQueue(route.down, { ...deps, deliver: (chunk) => this.push(chunk) });
    socket.on('data', (chunk) => this.#down.push(chunk as Buffer));
    socket.on('error', (error) => this.destroy(error));
    socket.on('close', () => this.destroy());
  }

  settle(): void {
    this.#up.settle();
    this.#down.settle();
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#up.push(chunk);
    if (this.#up.bytesHeld <= HELD_BYTES_MAX) done();
    else this.#onRoom = done;
  }

  override _final(done: () => void): void {
    const end = (): void => {
      this.#socket.end();
      done();
    };
    if (this.#up.bytesHeld === 0) end();
    else this.#onEmpty = end;
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#up.close();
    this.#down.close();
    this.#socket.destroy();
    done(error);
  }

  #send(chunk: Buffer): void {
    this.#socket.write(chunk);
    if (this.#onRoom !== undefined && this.#up.bytesHeld <= HELD_BYTES_MAX) {
      const done = this.#onRoom;
      this.#onRoom = undefined;
      done();
    }
    if (this.#up.bytesHeld === 0) this.#onEmpty?.();
  }
}
