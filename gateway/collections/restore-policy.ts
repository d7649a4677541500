import type { SiteKeyRing } from '../../core/auth/index.ts';
import type { KeyValue } from '../cluster/coordination/index.ts';

/** What a backup, a restore and `site separate` do with a feature's data, beyond a collection's `restored`. */
export interface RestorePolicy<Facts = object, Choices = object> {
  /** The functions get only the entries under this. */
  prefix: string;
  /** Its fields in a backup's summary, which `summarize` then changes. */
  facts?: Facts;
  summarize?(entry: Pick<KeyValue, 'key' | 'value'>, facts: Facts): void;
  /** An item for the list of what the backup holds. */
  contents?(facts: Facts): string | undefined;
  /** Called before a restore. Throws to refuse it, or returns advice to print afterwards. */
  review?(facts: Facts & { createdAt: string }, choices: Choices): string | undefined;
  /** These two return an empty list to drop the entry. */
  restored?(entry: KeyValue, choices: Choices): KeyValue | KeyValue[];
  separated?(entry: KeyValue, keys: SiteKeyRing): KeyValue | KeyValue[];
  /** What a separation prints if there is such an entry. */
  separation?: { change: string; next?: [advice: string, command: string] };
  /** The gateway's files and CRDT collections that a separation deletes, and the files whose secrets it re-encrypts. */
  droppedFiles?: string[];
  droppedState?: string[];
  secretFiles?: string[];
}

export function withFields<Entry extends { value: string }>(entry: Entry, fields: object): Entry {
  return { ...entry, value: JSON.stringify({ ...JSON.parse(entry.value), ...fields }) };
}
