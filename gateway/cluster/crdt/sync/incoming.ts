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

/** Joins incoming deltas one at a time, incrementally, and buffers those that must wait for that or for their dependencies. */
export class Incoming {
  readonly counters = { joined: 0, entriesJoined: 0, held: 0 };
  readonly #options: IncomingOptions;
  readonly #held: HeldDeltas;
  #joining: Joining | undefined;

  constructor(options: IncomingOptions) {
    this.#options = options;
    this.#held = new HeldDeltas(options.heldMax);
  }

  /** Whether a delta is partly merged, in which case the state may be causally incomplete. */
  get isJoining(): boolean {
    return this.#joining !== undefined;
  }

  get heldCount(): number {
    return this.#held.size;
  }

  /** Joins or buffers a delta. Returns true if continue() must be called after yielding to the event loop. */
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

  /** Joins buffered deltas whose dependencies have arrived. Returns the same as take(). */
  retryHeld(): boolean {
    if (this.isJoining) return false;
    const held = this.#held.takeReady((delta) => this.#options.state.canJoin(delta));
    return held !== undefined && this.#join(held);
  }

  /** Drops the deltas buffered by beforeMs and returns their senders. */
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
