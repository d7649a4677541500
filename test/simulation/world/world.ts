import { type Random, seededRandom } from '../../../core/base/random/index.ts';
import type { Timer } from '../../../core/base/time/index.ts';
import { type DiskSpeed, SimDisk, SSD } from './disk.ts';
import { EventQueue } from './event-queue.ts';
import { type Delay, LAN, Network } from './network.ts';
import { SimProcess, type Surroundings } from './process.ts';
import { Trace } from './trace.ts';
import type { Boot, ProcessId } from './types.ts';

export interface WorldOptions<Message> {
  seed: string | number;
  delay?: Delay;
  /** Delay before restarting a process that exited by itself. Default 100. */
  restartDelayMs?: number;
  /** Receives each trace line. Without it, no lines are built. */
  onLine?: (line: string) => void;
  describe?: (message: Message) => string;
  /** Hook for invariant checks, called after every event with the affected process. */
  afterEvent?: (process: ProcessId) => void;
}

class Entry<Message> implements Timer {
  readonly atMs: number;
  readonly sequence: number;
  /** The affected process, or 0 for the World itself. */
  readonly process: ProcessId;
  /** Undefined once it is cancelled. */
  callback: (() => void) | undefined;
  /** Message arrivals use these fields instead of a callback, because they are most of the events. */
  readonly from: ProcessId;
  readonly message: Message | undefined;

  constructor(
    atMs: number,
    sequence: number,
    process: ProcessId,
    callback: (() => void) | undefined,
    from: ProcessId,
    message: Message | undefined,
  ) {
    this.atMs = atMs;
    this.sequence = sequence;
    this.process = process;
    this.callback = callback;
    this.from = from;
    this.message = message;
  }

  cancel(): void {
    this.callback = undefined;
  }
}

/** Baseline clock drift and offset, without any fault. */
const DRIFT_PPM_MAX = 50;
const OFFSET_MS_MAX = 20;
const RESTART_DELAY_MS = 100;

/**
 * Processes with their network, clocks and disks, in virtual time on one thread. It is deterministic: the same seed, programs and
 * faults give the same trace hash.
 */
export class World<Message, Stored> {
  readonly random: Random;
  readonly network: Network<Message>;
  readonly processes: SimProcess<Message, Stored>[] = [];
  readonly trace: Trace;
  readonly #options: WorldOptions<Message>;
  readonly #queue = new EventQueue<Entry<Message>>();
  readonly #surroundings: Surroundings<Message> = {
    nowMs: () => this.#nowMs,
    schedule: (atMs, process, callback) => this.#push(atMs, process, callback, 0, undefined),
    send: (from, to, message) => {
      this.trace.line(this.#nowMs, `${from}`, () => `-> ${to} ${this.#describe(message)}`);
      this.network.send(from, to, message);
    },
    exited: (process) => {
      this.after(this.#options.restartDelayMs ?? RESTART_DELAY_MS, () => this.process(process).start());
    },
    mark: (first, second) => this.trace.mark(first, second),
    trace: (process, text) => this.trace.line(this.#nowMs, `${process}`, text),
  };
  #nowMs = 0;
  #sequence = 0;
  #events = 0;

  constructor(options: WorldOptions<Message>) {
    this.#options = options;
    this.random = seededRandom(options.seed);
    this.trace = new Trace(options.onLine);
    this.network = new Network(this.random.fork('network'), options.delay ?? LAN, {
      nowMs: () => this.#nowMs,
      arrive: (atMs, from, to, message) => this.#push(atMs, to, undefined, from, message),
    });
  }

  /** True time since the start of the simulation. */
  get nowMs(): number {
    return this.#nowMs;
  }

  get events(): number {
    return this.#events;
  }

  /** Adds a process with the next id and starts it. */
  add(boot: Boot<Message, Stored>, diskSpeed: DiskSpeed = SSD): SimProcess<Message, Stored> {
    const id = this.processes.length + 1;
    const random = this.random.fork(`process ${id}`);
    const disk = new SimDisk<Stored>(random.fork('disk'), diskSpeed);
    const process = new SimProcess<Message, Stored>(id, boot, this.#surroundings, { random, disk });
    process.clock.setDrift(0, (random.next() * 2 - 1) * DRIFT_PPM_MAX);
    process.clock.stepWall((random.next() * 2 - 1) * OFFSET_MS_MAX);
    this.processes.push(process);
    process.start();
    return process;
  }

  process(id: ProcessId): SimProcess<Message, Stored> {
    const process = this.processes[id - 1];
    if (process === undefined) throw new Error(`there is no process ${id} in this world`);
    return process;
  }

  /** Calls back after `delayMs` of true time. */
  after(delayMs: number, callback: () => void): Timer {
    return this.#push(this.#nowMs + delayMs, 0, callback, 0, undefined);
  }

  /** Runs until `endMs`, or until `isDone` holds after an event. Returns whether it held. */
  runUntil(endMs: number, isDone?: () => boolean): boolean {
    while (this.#goOn(endMs)) if (isDone?.()) return true;
    return false;
  }

  /**
   * Runs one event, or advances to `endMs` and returns false. Kept out of the loop, which is entered too rarely for V8 to
   * optimize well.
   */
  #goOn(endMs: number): boolean {
    const entry = this.#queue.peek();
    if (entry === undefined || entry.atMs > endMs) {
      this.#nowMs = Math.max(this.#nowMs, endMs);
      return false;
    }
    this.#queue.pop();
    this.#nowMs = entry.atMs;
    this.#happen(entry);
    return true;
  }

  #happen(entry: Entry<Message>): void {
    const { process, from, message, callback } = entry;
    if (from === 0 && callback === undefined) return;
    this.#events += 1;
    this.trace.mark(entry.atMs, process * 1_024 + from);
    if (from === 0) callback?.();
    else this.#arrive(from, process, message as Message);
    this.#options.afterEvent?.(process);
  }

  #arrive(from: ProcessId, to: ProcessId, message: Message): void {
    if (this.network.isOpen(from, to)) {
      this.trace.line(this.#nowMs, `${to}`, () => `<- ${from} ${this.#describe(message)}`);
      if (this.process(to).deliver({ type: 'message', from, message })) return;
    }
    this.network.counts.dropped += 1;
  }

  #push(
    atMs: number,
    process: ProcessId,
    callback: (() => void) | undefined,
    from: ProcessId,
    message: Message | undefined,
  ): Entry<Message> {
    const entry = new Entry(atMs, this.#sequence++, process, callback, from, message);
    this.#queue.push(entry);
    return entry;
  }

  #describe(message: Message): string {
    return this.#options.describe?.(message) ?? JSON.stringify(message);
  }
}
