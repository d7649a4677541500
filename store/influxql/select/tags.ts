import { compareBytes } from '../../../core/line-protocol/index.ts';

/** The tags by which points are told apart at one place of a query. Equal ids are equal tags. */
export interface Tags {
  /** Orders them as influxd does: by the values, in order of their keys. */
  id: string;
  values: Readonly<Record<string, string>>;
}

export const NO_TAGS: Tags = { id: '', values: {} };

const SEPARATOR = '\0';

/** Some of the tags; one that is not there is empty. The keys must be sorted. */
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
