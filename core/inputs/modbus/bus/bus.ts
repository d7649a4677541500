import { LatticeError } from '../../../base/errors/index.ts';
import type { Clock } from '../../../base/time/index.ts';
import { encode } from '../codec.ts';
import { pointsOf, type RegisterMap } from '../map.ts';
import { type Location, type Point, spanOf, type Value } from '../point.ts';
import type { ModbusTarget } from '../url.ts';
import { type Connect, connect } from './connect.ts';
import { Failure, ILLEGAL_FUNCTION } from './failure.ts';
import { Link } from './link.ts';
import { Poll, type ReadResult } from './poll.ts';
import { type Outcome, READ_CODES, type Request } from './request.ts';

/** Further writes are refused. Reads need no limit, since each caller has one in the queue. */
const WRITES_MAX = 64;
/** A write that has waited longer is not sent, since its caller has given up. */
const WRITE_WAIT_MS_MAX = 10_000;
/** The wait before a dead unit is tried again doubles up to this many timeouts for each dead unit, so together they take a tenth of the bus's time. */
const BACKOFF_TIMEOUTS_MAX = 10;
const BACKOFF_MS_MAX = 300_000;

type Task = () => Promise<void>;

/** One connection with one request at a time. Writes go ahead of waiting reads. */
export class Bus {
  readonly #clock: Clock;
  readonly #link: Link;
  readonly #polls = new WeakMap<RegisterMap, Map<number, Poll>>();
  readonly #alive = new Set<number>();
  readonly #dead = new Map<number, { failure: Failure; polls: number; retryMs: number }>();
  readonly #reads: Task[] = [];
  readonly #writes: Task[] = [];
  #isBusy = false;

  constructor(clock: Clock, connector: Connect = connect) {
    this.#clock = clock;
    this.#link = new Link(clock, connector);
  }

  /** Never rejects. Pass the same map object each time: it is the key to what the bus has learned of the unit. */
  async read(target: ModbusTarget, map: RegisterMap): Promise<ReadResult> {
    const { unit } = target;
    const polls = this.#polls.getOrInsertComputed(map, () => new Map<number, Poll>());
    const poll = polls.getOrInsertComputed(unit, () => new Poll(map, this.#clock));
    const dead = this.#dead.get(unit);
    if (dead !== undefined && this.#clock.monotonicMs() < dead.retryMs) return poll.fail(dead.failure);
    const result = await poll.run((block) => this.readRaw(target, block, block.count), dead === undefined ? 2 : 1);
    if (!(result instanceof Failure)) {
      this.#markAlive(unit);
      return result;
    }
    if (result.kind === 'silence') this.#markDead(target, result);
    return poll.fail(result);
  }

  readRaw(target: ModbusTarget, { table, address }: Location, count: number): Promise<Outcome> {
    return this.#enqueue(this.#reads, () => this.#link.request(target, { code: READ_CODES[table], address, count }));
  }

  /** Resolves when the device has confirmed the write. Throws SWITCH_UNKNOWN, DEVICE_ARGUMENTS_INVALID or MODBUS_FAILED. */
  async write(target: ModbusTarget, map: RegisterMap, name: string, value: Value): Promise<void> {
    const point = pointsOf(map).find((each) => each.name === name);
    if (!point?.writable)
      throw new LatticeError('SWITCH_UNKNOWN', `The map has no writable point ${JSON.stringify(name)}.`, {
        remedy: 'Mark a coil or holding register with `writable: true`.',
      });
    const expiresMs = this.#clock.monotonicMs() + WRITE_WAIT_MS_MAX;
    const busy = new Failure('connection', 'the bus is too busy, so it was not sent');
    const send = async (): Promise<Outcome> =>
      this.#clock.monotonicMs() > expiresMs ? busy : this.#write(target, point, value);
    const outcome = this.#writes.length < WRITES_MAX ? await this.#enqueue(this.#writes, send) : busy;
    if (outcome instanceof Failure)
      throw new LatticeError('MODBUS_FAILED', `Writing ${name} was not confirmed: ${outcome.message}.`);
    this.#markAlive(target.unit);
  }

  /** Ends the connection. Waiting and later requests fail. */
  async close(): Promise<void> {
    this.#link.close();
    await this.#enqueue(this.#reads, async () => {});
  }

  async #write(target: ModbusTarget, point: Point, value: Value): Promise<Outcome> {
    const { table, address, count } = point;
    const { start, end } = spanOf(point);
    const send = (request: Request): Promise<Outcome> => this.#link.request(target, request);
    const isRelative = point.bit !== undefined || point.scaleAddress !== undefined;
    const current = isRelative ? await send({ code: 3, address: start, count: end - start }) : undefined;
    if (current instanceof Failure) return current;
    const data = encode(point, value, current, start);
    if (table === 'coil') return send({ code: 5, address, count, data });
    if (count === 1) {
      // Some devices have only "write single register", and others only "write multiple registers".
      const outcome = await send({ code: 6, address, count, data });
      if (!(outcome instanceof Failure && outcome.exception === ILLEGAL_FUNCTION)) return outcome;
    }
    return send({ code: 16, address, count, data });
  }

  #markAlive(unit: number): void {
    this.#alive.add(unit);
    this.#dead.delete(unit);
  }

  /** There is no backoff after one lost response, nor while no other unit needs the bus. */
  #markDead({ unit, timeoutMs }: ModbusTarget, failure: Failure): void {
    const dead = this.#dead.getOrInsertComputed(unit, () => ({ failure, polls: 0, retryMs: 0 }));
    this.#alive.delete(unit);
    dead.failure = failure;
    if (++dead.polls === 1 || this.#alive.size === 0) return;
    const timeouts = Math.min(2 ** (dead.polls - 1), BACKOFF_TIMEOUTS_MAX) * this.#dead.size;
    dead.retryMs = this.#clock.monotonicMs() + Math.min(timeouts * timeoutMs, BACKOFF_MS_MAX);
  }

  #enqueue<T>(queue: Task[], work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      queue.push(() => work().then(resolve, reject));
      if (!this.#isBusy) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#isBusy = true;
    const next = (): Task | undefined => this.#writes.shift() ?? this.#reads.shift();
    for (let task = next(); task !== undefined; task = next()) await task();
    this.#isBusy = false;
  }
}

/** The bus connects on its first request, and again whenever the connection was lost. */
export function openBus(clock: Clock): Bus {
  return new Bus(clock);
}
