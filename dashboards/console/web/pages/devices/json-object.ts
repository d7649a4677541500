/** Parses a form's JSON object. Throws an error that names the field. */
export function jsonObjectOf(field: string, text: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(text.trim() || '{}', (_key, item: unknown) => {
      // Rejects Infinity, which JSON would send as null, and null deletes a setting.
      if (typeof item === 'number' && !Number.isFinite(item)) throw new Error('a number is too large');
      return item;
    });
  } catch (error) {
    throw new Error(`${field} is not valid JSON: ${(error as Error).message}`);
  }
  if (isObject(value)) return value;
  throw new Error(`${field} must be a JSON object, such as {"name": 1}.`);
}

/** The JSON merge patch (RFC 7386) that turns one object into the other. */
export function patchBetween(before: Record<string, unknown>, after: Record<string, unknown>): Record<string, unknown> {
  const removed = Object.keys(before).filter((key) => !Object.hasOwn(after, key));
  const changed = Object.entries(after).flatMap(([key, value]) => {
    const old = Object.hasOwn(before, key) ? before[key] : undefined;
    if (JSON.stringify(old) === JSON.stringify(value)) return [];
    return [[key, isObject(old) && isObject(value) ? patchBetween(old, value) : value]];
  });
  return Object.fromEntries([...removed.map((key) => [key, null]), ...changed]);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
