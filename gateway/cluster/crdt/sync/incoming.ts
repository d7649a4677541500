import type { State, VersionVector } from '../core/index.ts';
import { type Held, HeldDeltas } from './held-deltas.ts';

export interface IncomingOptions {
  state: State;
  entriesPerStep: number;
  heldMax: number;
  onJoined: (from: string, to: VersionVector) => void;
}

interface Joining {
  steps: Generator<void>;
  from: string;
  to: VersionVector;
}

/** Deltas that are being joined, one at a time and in steps, and those that wait for that or for what they hang on. */
export class Incoming {
  readonly counters = { joined: 0, entriesJoined: 0, held: 0 };
  readonly #options: IncomingOptions;
  readonly #held: HeldDeltas;
  #joining: Joining | undefined;

  constructor(options: IncomingOptions) {
    this.#options = options;
    this.#held = new HeldDeltas(options.heldMax);
  }

  /** While it is, some of what stands lacks its causes. */
  get isJoining(): boolean {
    return this.#joining !== undefined;
  }

  get heldCount(): number {
    return this.#held.size;
  }

  /** Returns whether continue() has to be called again, when others had their turn. */
  take(held: Held): boolean {
    if (this.isJoining || !this.#options.state.canJoin(held.delta)) {
      this.#held.add(held);
      this.counters.held++;
      return false;
    }
    return this.#join(held);
  }

  /** Does the next step; returns whether there are more. */
  continue(): boolean {
    const joining = this.#joining;
    if (joining === undefined) return false;
    if (joining.steps.next().done !== true) return true;
    this.#joining = undefined;
    this.counters.joined++;
    this.#options.onJoined(joining.from, joining.to);
    return this.retryHeld();
  }

  /** Joins those that have waited for what is known by now; returns as take(). */
  retryHeld(): boolean {
    if (this.isJoining) return false;
    const held = this.#held.takeReady((delta) => this.#options.state.canJoin(delta));
    return held !== undefined && this.#join(held);
  }

  /** Gives up those that have waited since before; returns who sent them. */
  giveUp(beforeMs: number): Set<string> {
    return this.isJoining ? new Set() : this.#held.giveUp(beforeMs);
  }

  #join({ from, delta }: Held): boolean {
    const { state, entriesPerStep } = this.#options;
    this.#joining = { steps: state.joinInSteps(delta, entriesPerStep), from, to: delta.to };
    this.counters.entriesJoined += delta.entries.length;
    return this.continue();
  }
}
