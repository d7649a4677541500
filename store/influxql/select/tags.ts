import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';

/** The tags that distinguish points at one level of a query. Equal ids mean equal tags. */
export interface Tags {
  /** Sorts as in influxd: by tag values, in key order. */
  id: string;
  values: Readonly<Record<string, string>>;
}

export const NO_TAGS: Tags = { id: '', values: {} };

const SEPARATOR = '\0';

/** A missing tag becomes an empty string. `keys` must be sorted. */
export function subsetOf(tagOf: (key: string) => string | undefined, keys: readonly string[]): Tags {
  if (keys.length === 0) return NO_TAGS;
  const values = keys.map((key) => tagOf(key) ?? '');
  return {
    id: [...keys, ...values].join(SEPARATOR),
    values: Object.fromEntries(keys.map((key, at) => [key, values[at] as string])),
  };
}

export function sortedKeys(...lists: Iterable<string>[]): string[] {
  return [...new Set(lists.flatMap((list) => [...list]))].sort(compareBytes);
}
