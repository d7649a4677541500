import { editObject, type Stored } from './json.ts';

interface Entry {
  readonly collection: string;
  readonly key: string;
  readonly leaf: string;
  readonly value: unknown;
}

/**
 * Returns today's form of an entry of the CRDT state, from a checkpoint, the log, a backup or a peer. It depends on that entry alone and
 * keeps its write id and timestamp, so all replicas agree, and no old value can replace a newer one. It runs for every replicated write.
 */
export function migrateEntry<T extends Entry>(entry: T): T {
  const { collection, key, leaf, value } = entry;
  // 0.4.0 to 0.7.0 kept a field's role under `=k.` if it was a kind of number, and otherwise under `=r.`. The later write wins.
  if (collection === 'device') return leaf.startsWith('=k.') ? { ...entry, leaf: `=r.${leaf.slice(3)}` } : entry;
  if (collection !== 'input' || !key.startsWith('homeassistant/')) return entry;
  if (/^=\d+\//.test(leaf)) return { ...entry, value: editObject(value, mergeRoles) };
  if (!/^=\0\d+\//.test(leaf)) return entry;
  const mergeVersions = ([, ...versions]: Stored[]): void => {
    for (const [, reader] of versions) mergeRoles(reader);
  };
  return { ...entry, value: editObject(value, mergeVersions) };
}

/** The same releases kept such a role of a Home Assistant entity under `kind`. */
function mergeRoles(reader: Stored): void {
  if (reader?.kind === undefined) return;
  reader.role ??= reader.kind;
  delete reader.kind;
}
