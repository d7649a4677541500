import { JsonDoc } from '../../../cluster/crdt/index.ts';
import type { Needs } from '../../../wiring/index.ts';

export const COLLECTION = 'hub-history';
export const PLAN = '=plan';

/** The CRDT document with the state by which the hub recognises this installation, and the progress of sending history to the hub. */
export function historyDocOf({ state: { shared }, config }: Needs<'state'>): JsonDoc {
  const write: typeof shared.write = (place, value) => {
    // Creates the document directly, bypassing the `state.docsMax` limit on the number of documents. Every request to the hub needs it to
    // identify the installation, so without it not even alerts could be sent.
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
