import type { Declaration } from '../collections/index.ts';

/** Everything that users define. Records follow a rename in this order. */
export const COLLECTIONS: readonly Declaration[] = [];
