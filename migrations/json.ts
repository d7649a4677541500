import { tryParseJson } from '../core/base/bytes/index.ts';

// biome-ignore lint/suspicious/noExplicitAny: old data has no types, and a wrong guess leaves the value unchanged.
export type Stored = any;

/** Applies `edit` to a copy of parsed JSON. Returns `value` itself if it is no object, if nothing changed, or if `edit` threw, as on damage. */
export function editObject<T>(value: T, edit: (copy: Stored) => void): T {
  if (!(value instanceof Object)) return value;
  const before = JSON.stringify(value);
  const after = editJson(edit)(before);
  return after === before ? value : JSON.parse(after);
}

/** Makes a migration of JSON text from a function that edits the parsed object in place. Damaged text stays as it is. */
export function editJson(edit: (record: Stored, key: string) => void): (value: string, key?: string) => string {
  return (value, key = '') => {
    const record = tryParseJson(value);
    if (!(record instanceof Object)) return value;
    try {
      edit(record, key);
    } catch {
      return value;
    }
    return JSON.stringify(record);
  };
}
