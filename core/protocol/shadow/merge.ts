/* Shadow updates are JSON Merge Patches (RFC 7396), as in AWS IoT: objects merge, null deletes, and other values replace. */

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
export type ShadowState = { [name: string]: Json };

/** Does not mutate its arguments. */
export function mergePatch(state: ShadowState, patch: ShadowState): ShadowState {
  const merged = new Map(Object.entries(state));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) merged.delete(name);
    else merged.set(name, mergedValue(merged.get(name), value));
  }
  return Object.fromEntries(merged);
}

/** The desired values that differ from the reported ones; undefined if there are none. */
export function difference(desired: ShadowState, reported: ShadowState): ShadowState | undefined {
  const found: [string, Json][] = [];
  for (const [name, value] of Object.entries(desired)) {
    const other = Object.hasOwn(reported, name) ? reported[name] : undefined;
    if (isObject(value) && isObject(other)) {
      const inner = difference(value, other);
      if (inner !== undefined) found.push([name, inner]);
    } else if (!isSame(value, other)) {
      found.push([name, value]);
    }
  }
  return found.length === 0 ? undefined : Object.fromEntries(found);
}

/** Deep equality, ignoring key order. */
export function isSame(one: Json | undefined, other: Json | undefined): boolean {
  if (one === other) return true;
  if (Array.isArray(one) && Array.isArray(other)) {
    return one.length === other.length && one.every((value, at) => isSame(value, other[at]));
  }
  if (!isObject(one) || !isObject(other)) return false;
  const names = Object.keys(one);
  return (
    names.length === Object.keys(other).length &&
    names.every((name) => Object.hasOwn(other, name) && isSame(one[name], other[name]))
  );
}

export function isObject(value: unknown): value is ShadowState {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** An object that replaces another kind of value is merged into {}, which strips its nulls. */
function mergedValue(before: Json | undefined, value: Json): Json {
  return isObject(value) ? mergePatch(isObject(before) ? before : {}, value) : value;
}
