import { Candidates, NONE } from './candidates.ts';
import { Seen } from './seen.ts';
import type { Model, Operation, Verdict } from './types.ts';

/*
 * Wing and Gong 1993 ("Testing and verifying concurrent objects"): pick an operation that no remaining one precedes, apply it to
 * the model, and backtrack when stuck. Adds the cache in seen.ts and two shortcuts:
 *
 * - A matching observation, such as a read, is picked at once with no alternatives, because any valid order can move it here.
 * - Operations of unknown outcome are tried only when no completed one works, and only if they change the state: first one,
 *   then two in a row, and so on, to use as few as possible. They are optional, so the search ends when all completed
 *   operations are placed.
 */

export interface SearchResult {
  verdict: Verdict;
  steps: number;
  /** On failure: the order found with the most completed operations, and an operation that could not follow it. */
  longest: number[];
  stuck: number | undefined;
}

/** A sequence of unknown-outcome operations, as call entries, and the resulting state. */
interface Chain<State> {
  entries: number[];
  state: State;
  stateId: number;
}

/** A search node: the state, and what to try next from it. */
interface Place<State> {
  state: State;
  stateId: number;
  /** The next completed operation to try, before the first return. */
  entry: number;
  /** The calls that led here, and whether they were forced, with no alternative worth trying. */
  by: number[];
  isForced: boolean;
  /** Sequences of unknown-outcome operations, shortest first, tried after all completed operations. One never follows another. */
  chains: Chain<State>[] | undefined;
  chain: number;
  unknown: number;
}

/** Searches one partition. `operations` must be sorted by call time. */
export function search<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  stepsMax: number,
): SearchResult {
  return new Search(model, operations).run(stepsMax);
}

class Search<State, Input, Output> {
  readonly #model: Model<State, Input, Output>;
  readonly #operations: readonly Operation<Input, Output>[];
  readonly #candidates: Candidates;
  readonly #seen: Seen;
  /** The search stack. */
  readonly #places: Place<State>[] = [];
  #steps = 0;
  #completed = 0;
  #longest: number[] = [];
  #longestCompleted = -1;
  #stuck: number | undefined;

  constructor(model: Model<State, Input, Output>, operations: readonly Operation<Input, Output>[]) {
    this.#model = model;
    this.#operations = operations;
    this.#candidates = new Candidates(operations);
    this.#seen = new Seen(operations.length);
    const state = model.initial();
    this.#arrive(state, this.#seen.stateId(model.fingerprint(state)), [], false);
  }

  run(stepsMax: number): SearchResult {
    while (this.#candidates.first() !== NONE) {
      if (this.#steps > stepsMax) return this.#result('unknown');
      if (!this.#goOn() && !this.#goBack()) return this.#result('not-linearizable');
    }
    return this.#result('linearizable');
  }

  /** Takes the next step. Returns false when nothing is left to try from here. */
  #goOn(): boolean {
    const place = this.#places.at(-1)!;
    if (place.entry === this.#candidates.first()) {
      for (let entry = place.entry; isCall(entry); entry = this.#candidates.next(entry)) {
        const { input, output } = this.#operations[entry >> 1]!;
        if (!this.#model.isObservation(input, output!)) continue;
        const after = this.#step(place.state, entry);
        if (after?.stateId === place.stateId) return this.#choose([entry], after, true);
      }
    }
    while (isCall(place.entry)) {
      const { entry } = place;
      place.entry = this.#candidates.next(entry);
      const after = this.#step(place.state, entry);
      if (after !== undefined && this.#choose([entry], after, false)) return true;
    }
    return this.#lengthenChains(place);
  }

  #lengthenChains(place: Place<State>): boolean {
    if (place.chains === undefined) return false;
    for (; place.chain < place.chains.length; place.chain++) {
      const chain = place.chains[place.chain]!;
      while (place.unknown !== NONE && this.#candidates.hadBegun(place.unknown, place.entry)) {
        const entry = place.unknown;
        place.unknown = this.#candidates.next(entry);
        if (chain.entries.includes(entry)) continue;
        const after = this.#step(chain.state, entry);
        if (after === undefined || after.stateId === chain.stateId) continue;
        const entries = [...chain.entries, entry];
        if (!this.#choose(entries, after, false)) continue;
        place.chains.push({ entries, ...after });
        return true;
      }
      place.unknown = this.#candidates.firstUnknown();
    }
    return false;
  }

  #step(state: State, entry: number): { state: State; stateId: number } | undefined {
    this.#steps += 1;
    const { input, output } = this.#operations[entry >> 1]!;
    const after = this.#model.step(state, input, output);
    return after === undefined
      ? undefined
      : { state: after, stateId: this.#seen.stateId(this.#model.fingerprint(after)) };
  }

  /** Returns false if the resulting configuration was already visited. */
  #choose(entries: number[], { state, stateId }: { state: State; stateId: number }, isForced: boolean): boolean {
    for (const entry of entries) this.#toggle(entry);
    if (!this.#seen.add(stateId)) {
      for (const entry of entries) this.#toggle(entry);
      return false;
    }
    for (const entry of entries) this.#candidates.take(entry);
    if (!this.#isUnknown(entries[0]!)) this.#completed += 1;
    this.#arrive(state, stateId, entries, isForced);
    return true;
  }

  #arrive(state: State, stateId: number, by: number[], isForced: boolean): void {
    const isAfterChain = by.length > 0 && this.#isUnknown(by[0]!);
    this.#places.push({
      state,
      stateId,
      entry: this.#candidates.first(),
      by,
      isForced,
      chains: isAfterChain ? undefined : [{ entries: [], state, stateId }],
      chain: 0,
      unknown: this.#candidates.firstUnknown(),
    });
  }

  /** Backtracks to the last node with alternatives. Returns false if there is none. */
  #goBack(): boolean {
    this.#noteLongest();
    while (this.#places.length > 1) {
      const { by, isForced } = this.#places.pop()!;
      for (const entry of by.toReversed()) {
        this.#candidates.putBack(entry);
        this.#toggle(entry);
      }
      if (!this.#isUnknown(by[0]!)) this.#completed -= 1;
      if (!isForced) return true;
    }
    return false;
  }

  #toggle(entry: number): void {
    this.#seen.toggle(entry >> 1, this.#isUnknown(entry));
  }

  #isUnknown(entry: number): boolean {
    return this.#operations[entry >> 1]!.output === undefined;
  }

  #noteLongest(): void {
    if (this.#completed <= this.#longestCompleted) return;
    this.#longestCompleted = this.#completed;
    this.#longest = this.#places.flatMap(({ by }) => by).map((entry) => entry >> 1);
    let entry = this.#candidates.first();
    while (isCall(entry)) entry = this.#candidates.next(entry);
    this.#stuck = entry >> 1;
  }

  #result(verdict: Verdict): SearchResult {
    return { verdict, steps: this.#steps, longest: this.#longest, stuck: this.#stuck };
  }
}

/** Whether the entry is a call, as opposed to a return or NONE. */
function isCall(entry: number): boolean {
  return entry !== NONE && (entry & 1) === 0;
}
