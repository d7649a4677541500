import type { Random } from '../../../core/base/random/index.ts';
import { ActiveFaults } from './active-faults.ts';
import type { ProcessId } from './types.ts';

/** Message latency: at least minMs, meanMs on average, plus an occasional tail delay. */
export interface Delay {
  minMs: number;
  meanMs: number;
  /** Fraction of messages that get an extra delay with mean tailMs. */
  tailRate: number;
  tailMs: number;
}

/** A wired LAN with occasional host stalls. */
export const LAN: Delay = { minMs: 0.1, meanMs: 0.4, tailRate: 0.005, tailMs: 8 };

interface Link<Message> {
  from: ProcessId;
  to: ProcessId;
  delay: Delay;
  cut: ActiveFaults;
  clogged: ActiveFaults;
  /** Messages held while the link is clogged. */
  held: Message[];
  /** Arrival time of the last in-order message. */
  lastArrivalMs: number;
}

export interface NetworkCounts {
  sent: number;
  dropped: number;
  duplicated: number;
  reordered: number;
  held: number;
}

/** The network's interface to the World. */
export interface Wires<Message> {
  nowMs(): number;
  /** Schedules the arrival of a message. */
  arrive(atMs: number, from: ProcessId, to: ProcessId, message: Message): void;
}

/** Delivers messages with simulated latency and faults. */
export class Network<Message> {
  readonly counts: NetworkCounts = { sent: 0, dropped: 0, duplicated: 0, reordered: 0, held: 0 };
  /** Faults on all links: the fractions of messages lost, duplicated and reordered, and the mean extra delay in ms. */
  readonly loss = new ActiveFaults();
  readonly duplication = new ActiveFaults();
  readonly reordering = new ActiveFaults();
  readonly slowness = new ActiveFaults();
  readonly #random: Random;
  readonly #delay: Delay;
  readonly #wires: Wires<Message>;
  readonly #links: Link<Message>[][] = [];

  constructor(random: Random, delay: Delay, wires: Wires<Message>) {
    this.#random = random;
    this.#delay = delay;
    this.#wires = wires;
  }

  send(from: ProcessId, to: ProcessId, message: Message): void {
    const link = this.#link(from, to);
    this.counts.sent += 1;
    if (link.cut.current > 0 || this.#happens(this.loss)) {
      this.counts.dropped += 1;
      return;
    }
    if (link.clogged.current > 0) {
      this.counts.held += 1;
      link.held.push(message);
      return;
    }
    this.#dispatch(link, message);
    if (this.#happens(this.duplication)) {
      this.counts.duplicated += 1;
      this.#dispatch(link, message);
    }
  }

  /** Whether the link is up. In-flight messages are lost if it has been cut. */
  isOpen(from: ProcessId, to: ProcessId): boolean {
    return this.#link(from, to).cut.current === 0;
  }

  /** Drops messages from `from` to `to`. Returns a function that restores the link. */
  cut(from: ProcessId, to: ProcessId): () => void {
    return this.#link(from, to).cut.begin(1);
  }

  /** Holds messages back. Returns a function that releases them. */
  clog(from: ProcessId, to: ProcessId): () => void {
    const link = this.#link(from, to);
    const end = link.clogged.begin(1);
    return () => {
      end();
      if (link.clogged.current > 0) return;
      for (const message of link.held.splice(0)) this.#dispatch(link, message);
    };
  }

  setDelay(from: ProcessId, to: ProcessId, delay: Delay): void {
    this.#link(from, to).delay = delay;
  }

  #dispatch(link: Link<Message>, message: Message): void {
    const { minMs, meanMs, tailRate, tailMs } = link.delay;
    let atMs = this.#wires.nowMs() + minMs + this.#exponential(meanMs - minMs);
    if (this.#random.next() < tailRate) atMs += this.#exponential(tailMs);
    if (this.slowness.current > 0) atMs += this.#exponential(this.slowness.current);
    if (atMs < link.lastArrivalMs && this.#happens(this.reordering)) this.counts.reordered += 1;
    else {
      // Keep messages in order, as a connection does.
      atMs = Math.max(atMs, link.lastArrivalMs);
      link.lastArrivalMs = atMs;
    }
    this.#wires.arrive(atMs, link.from, link.to, message);
  }

  #happens(faults: ActiveFaults): boolean {
    return faults.current > 0 && this.#random.next() < faults.current;
  }

  #exponential(meanMs: number): number {
    return -Math.log(1 - this.#random.next()) * meanMs;
  }

  #link(from: ProcessId, to: ProcessId): Link<Message> {
    this.#links[from] ??= [];
    this.#links[from][to] ??= {
      from,
      to,
      delay: this.#delay,
      cut: new ActiveFaults(),
      clogged: new ActiveFaults(),
      held: [],
      lastArrivalMs: 0,
    };
    return this.#links[from][to];
  }
}
