import { JsonDoc } from '../../../cluster/crdt/index.ts';
import type { Site } from '../../../wiring/index.ts';

export const COLLECTION = 'hub-history';
export const PLAN = '=plan';

/** Holds the identity of the site's history, and how much of that history the hub has. */
export function historyDocOf({ state: { shared }, config }: Site): JsonDoc {
  const write: typeof shared.write = (place, value) => {
    // This one document may exceed `state.docsMax`: without it, the link would carry no alert.
    if (!shared.state.doc(COLLECTION, config.site)) shared.state.write({ ...place, leaf: '=exists' }, true);
    shared.write(place, value);
  };
  return new JsonDoc(
    {
      get state() {
        return shared.state;
      },
      write,
    },
    COLLECTION,
    config.site,
  );
}
