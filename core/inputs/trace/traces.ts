import { crc32 } from 'node:zlib';
import type { Clock, Timer } from '../../base/time/index.ts';
import { type Inquiry, TRACE_LIMITS } from '../../protocol/index.ts';
import type { Subject } from './device-matcher.ts';

interface Receipt {
  broker: string;
  receivedMs: number;
  topic: string;
  payload: Uint8Array;
}

/** One user's trace of one device on one node. */
export class Trace<Entry> implements Subject {
  readonly site: string;
  readonly device: string;
  readonly username: string;
  readonly startedMs: number;
  readonly entries = new Map<string, Entry>();
  isFull = false;

  constructor({ site, device, user }: Inquiry, startedMs: number) {
    this.site = site;
    this.device = device;
    this.username = user.username;
    this.startedMs = startedMs;
  }

  /** Brokers and gateways derive the same id from a message's receipt, so that the message need not carry one. */
  idOf({ broker, receivedMs, topic, payload }: Receipt): string {
    const base = `${broker}/${receivedMs}/${crc32(payload, crc32(topic)).toString(36)}`;
    let repeat = 0;
    while (this.entries.has(`${base}/${repeat}`)) repeat++;
    return `${base}/${repeat}`;
  }
}

/** A node's running traces. Each ends unless it is renewed. */
export class Traces<Entry> {
  /** The traces that are not full. Hot paths check only the length. */
  open: readonly Trace<Entry>[] = [];
  readonly #leases = new Map<string, { trace: Trace<Entry>; timer: Timer }>();
  readonly #clock: Clock;
  readonly #entriesMax: number;
  readonly #onEnd: ((trace: Trace<Entry>) => void) | undefined;

  constructor(clock: Clock, entriesMax: number, onEnd?: (trace: Trace<Entry>) => void) {
    this.#clock = clock;
    this.#entriesMax = entriesMax;
    this.#onEnd = onEnd;
  }

  has(inquiry: Inquiry): boolean {
    return this.#leases.has(keyOf(inquiry));
  }

  /** Starts, renews or ends the inquiry's trace. Undefined if there is none afterwards, as at the limit of traces. */
  renew(inquiry: Inquiry): Trace<Entry> | undefined {
    if (inquiry.trace === undefined) return undefined;
    const key = keyOf(inquiry);
    if (inquiry.trace.end) return void this.#end(key);
    const lease = this.#leases.get(key);
    if (lease === undefined && !this.#hasRoomFor(inquiry.user.username)) return undefined;
    lease?.timer.cancel();
    const trace = lease?.trace ?? new Trace<Entry>(inquiry, this.#clock.wallMs());
    this.#leases.set(key, { trace, timer: this.#clock.setTimer(TRACE_LIMITS.leaseMs, () => this.#end(key)) });
    if (lease === undefined) this.open = [...this.open, trace];
    return trace;
  }

  /** `isLast` closes the trace before it has reached its limit of entries. */
  add(trace: Trace<Entry>, id: string, entry: Entry, isLast = false): void {
    trace.entries.set(id, entry);
    trace.isFull = isLast || trace.entries.size >= this.#entriesMax;
    if (trace.isFull) this.open = this.open.filter((each) => each !== trace);
  }

  stop(): void {
    for (const key of this.#leases.keys()) this.#end(key);
  }

  #hasRoomFor(username: string): boolean {
    const own = [...this.#leases.values()].filter(({ trace }) => trace.username === username);
    return this.#leases.size < TRACE_LIMITS.tracesMax && own.length < TRACE_LIMITS.tracesPerUserMax;
  }

  #end(key: string): void {
    const lease = this.#leases.get(key);
    if (lease === undefined) return;
    lease.timer.cancel();
    this.#leases.delete(key);
    this.open = this.open.filter((each) => each !== lease.trace);
    this.#onEnd?.(lease.trace);
  }
}

function keyOf({ site, device, user, trace }: Inquiry): string {
  return `${trace?.id}/${site}/${device}/${user.username}`;
}
