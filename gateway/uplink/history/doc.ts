import { JsonDoc } from '../../cluster/crdt/index.ts';
import type { Site } from '../../wiring/index.ts';

export const COLLECTION = 'hub-history';
export const PLAN = '=plan';

/** Holds the identity of the site's history, and how much of that history the hub has. */
export const historyDocOf = ({ state, config }: Site): JsonDoc => new JsonDoc(state.shared, COLLECTION, config.site);
