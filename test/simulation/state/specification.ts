import { encodeDelta } from '../../../gateway/cluster/crdt/codec/index.ts';
import {
  covers,
  dominates,
  type Entry,
  keepsSiblings,
  NO_FLOOR,
  type Place,
  type State,
  type StateValue,
  type VersionVector,
} from '../../../gateway/cluster/crdt/core/index.ts';
import { Violation } from '../violation.ts';

interface Write {
  replica: string;
  counter: number;
  stampMs: number;
  epoch: number;
  value: StateValue | undefined;
  /** The writer's version vector before this write. */
  knew: VersionVector;
}

/**
 * Independent model of the state. It records every write with its writer's version vector, and derives the values that a replica
 * with a given vector must hold.
 */
export class Specification {
  readonly #writes = new Map<string, { place: Place; writes: Write[] }>();
  readonly #byDot = new Map<string, Write>();

  get places(): Place[] {
    return [...this.#writes.values()].map(({ place }) => place);
  }

  /** Records a write. `others` are the states of all other replicas. */
  note(place: Place, entry: Entry, knew: VersionVector, others: Iterable<State>): void {
    const { replica, counter, stampMs, epoch, value } = entry;
    const dot = `${counter} ${replica}`;
    // The counter may be reused from a write that was lost before it was replicated.
    const lost = this.#byDot.get(dot);
    if (lost !== undefined) {
      for (const state of others) {
        if (covers(state.vector(), entry))
          throw new Violation(`write ${dot} was given out twice, and others know the first`);
      }
      for (const { writes } of this.#writes.values()) {
        const at = writes.indexOf(lost);
        if (at >= 0) writes.splice(at, 1);
      }
    }
    const write = { replica, counter, stampMs, epoch, value, knew };
    this.#byDot.set(dot, write);
    const name = `${place.collection} ${place.key} ${place.leaf}`;
    const found = this.#writes.get(name) ?? { place, writes: [] };
    found.writes.push(write);
    this.#writes.set(name, found);
  }

  /** Checks that replicas with equal version vectors are byte-identical. */
  compare(states: readonly State[]): void {
    const known = new Map<string, State>();
    for (const state of states) {
      const vector = [...state.vector()].map(([replica, counter]) => `${replica}=${counter}`).sort();
      const name = vector.join(' ');
      const other = known.get(name);
      if (other !== undefined && !liveBytes(other).equals(liveBytes(state)))
        throw new Violation(`${state.replica} and ${other.replica} know the same and are not the same: ${name}`);
      known.set(name, state);
    }
  }

  /** Checks that a converged state holds only live entries, however much was written. */
  checkSize(state: State): void {
    let live = 0;
    const known = state.vector();
    const docs = new Set<string>();
    for (const { place, writes } of this.#writes.values()) {
      // Count only the writes that this state knows: some were lost with their writer before they were replicated.
      const count = standing(
        place.leaf,
        writes.filter((write) => covers(known, write)),
      ).length;
      live += count;
      if (count > 0) docs.add(`${place.collection} ${place.key}`);
    }
    const { sizes } = state;
    if (sizes.entries === live && sizes.docs === docs.size) return;
    throw new Violation(
      `${state.replica} holds ${sizes.entries} entries in ${sizes.docs} documents, of which ${live} in ${docs.size} live`,
    );
  }

  check(who: string, state: State): void {
    const known = state.vector();
    for (const { replica, counter, knew } of this.#byDot.values()) {
      if (covers(known, { replica, counter }) && !dominates(known, knew))
        throw new Violation(`${who} knows write ${counter} of ${replica} and not all that it was made after`);
    }
    for (const { place, writes } of this.#writes.values()) {
      const there = writes.filter((write) => covers(known, write));
      const wanted = standing(place.leaf, there);
      const found = values(state, place);
      if (wanted.join() === found.join()) continue;
      const risen = found.find((value) => !wanted.includes(value));
      if (risen !== undefined && there.some(({ value }) => String(value) === risen))
        throw new Violation(
          `${who} has ${risen} at ${place.key} ${place.leaf} again, which was removed or overwritten`,
        );
      throw new Violation(`${who} has [${found}] at ${place.key} ${place.leaf}, and should have [${wanted}]`);
    }
  }
}

/** Encodes the live entries. Tombstones are omitted, so that pruning makes no difference. */
function liveBytes(state: State): Buffer {
  const { to, entries } = state.since(new Map());
  const live = entries.filter(({ value }) => value !== undefined).map((entry) => ({ ...entry, beside: [] }));
  return encodeDelta({ from: new Map(), to, floor: NO_FLOOR, entries: live });
}

/** The values of the causally latest writes. A last-writer-wins leaf keeps only the newest of them. */
function standing(leaf: string, there: readonly Write[]): string[] {
  const maximal = there.filter((write) => !there.some((other) => other !== write && covers(other.knew, write)));
  if (keepsSiblings(leaf)) return maximal.flatMap(({ value }) => (value === undefined ? [] : [String(value)])).sort();
  const last = maximal.sort(
    (one, other) => other.epoch - one.epoch || other.stampMs - one.stampMs || (one.replica < other.replica ? 1 : -1),
  )[0];
  return last?.value === undefined ? [] : [String(last.value)];
}

function values(state: State, place: Place): string[] {
  const found: string[] = [];
  for (let entry = state.leaf(place); entry !== undefined; entry = entry.sibling) {
    if (entry.value !== undefined) found.push(String(entry.value));
  }
  return found.sort();
}
