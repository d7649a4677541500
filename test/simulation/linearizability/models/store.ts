import type { Model } from '../types.ts';

/** Coordinator calls on single keys. A cas is the transaction "if modRevision = expectedRevision then put". */
export type StoreInput =
  | { op: 'get'; key: string }
  | { op: 'put'; key: string; value: string }
  | { op: 'delete'; key: string }
  | { op: 'cas'; key: string; expectedRevision: number; value: string };

export interface StoreOutput {
  /** For a write, the store's new revision, or 0 if nothing changed. For a get, the key's modRevision, or 0 if it is absent. */
  revision: number;
  /** The value read. Set only for a get. */
  value?: string;
  /** The key's version. Set only for a get. */
  version?: number;
}

/** One key's state as implied by the responses so far. Revisions are store-wide, so a key's revisions have gaps. */
export interface StoreState {
  value: string;
  /** 0 when the key is absent. */
  version: number;
  /** Revision of the key's last change. Undefined after a lost response, until another response reveals it. */
  revision: number | undefined;
  /** Lower bound on the revision. */
  revisionMin: number;
  /** Higher revisions that a refused cas has ruled out. */
  excluded: readonly number[];
}

/** Keys with revisions, as in etcd and the built-in KV store. */
export const storeModel: Model<StoreState, StoreInput, StoreOutput> = {
  initial: () => ({ value: '', version: 0, revision: 0, revisionMin: 0, excluded: [] }),
  step(state, input, output) {
    switch (input.op) {
      case 'get':
        return output === undefined ? state : afterGet(state, output);
      case 'put':
        return changed(state, { value: input.value, version: state.version + 1 }, output?.revision);
      case 'delete':
        if (state.version === 0) return (output?.revision ?? 0) === 0 ? state : undefined;
        return output?.revision === 0 ? undefined : changed(state, { value: '', version: 0 }, output?.revision);
      case 'cas':
        return afterCas(state, input, output);
    }
  },
  isObservation: ({ op }, { revision }) => op === 'get' || revision === 0,
  fingerprint: ({ value, version, revision, revisionMin, excluded }) =>
    `${version} ${revision ?? '?'} ${revisionMin} ${excluded.join()} ${value}`,
  partition: (input) => input.key,
  describe(input, output) {
    const { op, key, ...asked } = input;
    const answer = output === undefined ? '?' : JSON.stringify(output);
    return `${op} ${key} ${Object.keys(asked).length === 0 ? '' : `${JSON.stringify(asked)} `}-> ${answer}`;
  },
};

function afterGet(state: StoreState, { value, version, revision }: StoreOutput): StoreState | undefined {
  if ((version ?? 0) !== state.version || (value ?? '') !== state.value) return undefined;
  if (state.version === 0) return revision === 0 ? state : undefined;
  return withRevision(state, revision);
}

function afterCas(
  state: StoreState,
  { expectedRevision, value }: Extract<StoreInput, { op: 'cas' }>,
  output: StoreOutput | undefined,
): StoreState | undefined {
  const matching =
    state.version === 0 ? (expectedRevision === 0 ? state : undefined) : withRevision(state, expectedRevision);
  const isRefused = output?.revision === 0;
  if (matching !== undefined && !isRefused) {
    return changed(matching, { value, version: state.version + 1 }, output?.revision);
  }
  if (matching === undefined) return isRefused || output === undefined ? state : undefined;
  // The cas was refused although the revision could have matched, so rule that revision out.
  if (state.version === 0 || state.revision !== undefined) return undefined;
  return excluding(state, expectedRevision);
}

/** The state with its revision fixed to this value, or undefined if that is impossible. */
function withRevision(state: StoreState, revision: number): StoreState | undefined {
  if (state.revision !== undefined) return state.revision === revision ? state : undefined;
  if (revision < state.revisionMin || state.excluded.includes(revision)) return undefined;
  return { ...state, revision, revisionMin: revision, excluded: [] };
}

function excluding(state: StoreState, revision: number): StoreState {
  const excluded = new Set([...state.excluded, revision]);
  let { revisionMin } = state;
  while (excluded.delete(revisionMin)) revisionMin += 1;
  return { ...state, revisionMin, excluded: [...excluded].toSorted((one, other) => one - other) };
}

function changed(
  state: StoreState,
  to: { value: string; version: number },
  revision: number | undefined,
): StoreState | undefined {
  if (revision === undefined) return { ...to, revision, revisionMin: state.revisionMin + 1, excluded: [] };
  return revision > state.revisionMin ? { ...to, revision, revisionMin: revision, excluded: [] } : undefined;
}
