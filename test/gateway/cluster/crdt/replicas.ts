import { encodeDelta } from '../../../../gateway/cluster/crdt/codec/index.ts';
import { NO_FLOOR, type Place, State, type StateValue } from '../../../../gateway/cluster/crdt/core/index.ts';

/** A replica of made-up time: stamps grow by 1 ms with each write, wherever it is made, unless a skew is given. */
export function replicaNamed(name: string, clock: { ms: number } = { ms: 1_000 }, skewMs = 0): State {
  let lastMs = 0;
  return new State({
    replica: `site/${name}~1`,
    stampMs: () => {
      clock.ms += 1;
      lastMs = Math.max(lastMs + 1 / 1_024, clock.ms + skewMs);
      return lastMs;
    },
  });
}

/** All that a state is. Two replicas that know the same have the same bytes; which removals they have dropped may differ. */
export function bytesOf(state: State): Buffer {
  return encodeDelta({ ...state.since(new Map()), floor: NO_FLOOR });
}

/** Another replica with the same contents. */
export function copyOf(state: State, name = 'copy'): State {
  const copy = replicaNamed(name);
  copy.join(state.since(new Map()));
  return copy;
}

/** A copy of the first that has joined the second. */
export function joined(one: State, other: State): State {
  const copy = copyOf(one);
  copy.join(other.since(new Map()));
  return copy;
}

export function at(leaf: string, key = 'doc', collection = 'things'): Place {
  return { collection, key, leaf };
}

export function valuesAt(state: State, place: Place): (StateValue | undefined)[] {
  const values: (StateValue | undefined)[] = [];
  for (let entry = state.leaf(place); entry !== undefined; entry = entry.sibling) values.push(entry.value);
  return values.sort();
}
