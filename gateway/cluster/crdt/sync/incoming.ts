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

/** Merges incoming deltas one at a time, in batches. Buffers a delta while another is merging or its dependencies are missing. */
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

  /** Merges the next batch of the current delta. Returns true if it must be called again after yielding to the event loop. */
  continue(): boolean {
    const joining = this.#joining;
    if (joining === undefined) return false;
    if (joining.steps.next().done !== true) return true;
    this.#joining = undefined;
    this.counters.joined++;
    this.#options.onJoined(joining.from, joining.to);
    return this.retryHeld();
  }

  /** Merges buffered deltas whose dependencies have arrived. Returns true if continue() must be called later. */
  retryHeld(): boolean {
    if (this.isJoining) return false;
    const held = this.#held.takeReady((delta) => this.#options.state.canJoin(delta));
    return held !== undefined && this.#join(held);
  }

  /** Drops the deltas that have waited since `beforeMs` or earlier, and returns the peers that sent them. */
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
