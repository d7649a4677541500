import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/errors/index.ts';
import type { DeclarationStore } from '../../core/inputs/index.ts';
import type { Place, SharedState, StateValue } from '../cluster/crdt/index.ts';

const COLLECTION = 'input';
const DECLARATIONS_PER_SCOPE_MAX = 1_024;

const placeOf = (key: string, name: string): Place => ({ collection: COLLECTION, key, leaf: `=${name}` });

/** Keeps declarations in the gateways' CRDT state, so that they survive a restart and follow a shard to its next owner. */
export function sharedStore(shared: () => SharedState | undefined): DeclarationStore {
  const get: DeclarationStore['get'] = (scope, name) => shared()?.state.leaf(placeOf(scope, name))?.value;
  return {
    get,
    set(scope, name, value) {
      const before = get(scope, name);
      if (isDeepStrictEqual(before, value)) return;
      const others = before === undefined ? [...(shared()?.state.doc(COLLECTION, scope)?.leaves() ?? [])] : [];
      if (others.length >= DECLARATIONS_PER_SCOPE_MAX) {
        throw new LatticeError('STATE_FULL', `A device may declare ${DECLARATIONS_PER_SCOPE_MAX} units or births.`);
      }
      shared()?.write(placeOf(scope, name), value as StateValue | undefined);
    },
  };
}
