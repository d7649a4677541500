import { encodeDelta } from '../../../../gateway/cluster/crdt/codec/index.ts';
import { NO_FLOOR, type Place, State, type StateValue } from '../../../../gateway/cluster/crdt/core/index.ts';

/** A replica on a fake clock. Each write at any replica advances the clock by 1 ms; `skewMs` offsets this replica. */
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

/** The encoded state. Converged replicas have equal bytes, even if they have pruned different tombstones. */
export function bytesOf(state: State): Buffer {
  return encodeDelta({ ...state.since(new Map()), floor: NO_FLOOR });
}

export function copyOf(state: State, name = 'copy'): State {
  const copy = replicaNamed(name);
  copy.join(state.since(new Map()));
  return copy;
}

/** A copy of `one` joined with `other`. */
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
