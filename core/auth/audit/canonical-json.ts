export type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

/**
 * Serialises a value per RFC 8785 (JSON Canonicalization Scheme): no whitespace, keys sorted by UTF-16 code units, numbers and
 * strings as in ECMAScript. Equal values therefore have equal hashes.
 */
export function canonicalJson(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const members = Object.keys(value).sort();
  return `{${members.map((name) => `${JSON.stringify(name)}:${canonicalJson(value[name]!)}`).join(',')}}`;
}
