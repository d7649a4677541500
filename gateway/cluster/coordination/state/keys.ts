import type { KeyRange } from '../../../../core/protocol/kv-store.ts';

const SURROGATES_FROM = 0xd800;
const SURROGATES_TO = 0xe000;

/**
 * Compares strings by their UTF-8 bytes. JavaScript's own order differs in one case: it sorts surrogates (code points from
 * U+10000) before U+E000 to U+FFFF, whereas UTF-8 sorts them after.
 */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    const left = a.charCodeAt(at);
    const right = b.charCodeAt(at);
    if (left !== right) return rank(left) - rank(right);
  }
  return a.length - b.length;
}

function rank(unit: number): number {
  return unit >= SURROGATES_FROM && unit < SURROGATES_TO ? unit + 0x10000 : unit;
}

/** The first key that a range may hold. */
export function rangeStart(range: KeyRange): string {
  if ('key' in range) return range.key;
  return 'prefix' in range ? range.prefix : range.from;
}

export function rangeIncludes(range: KeyRange, key: string): boolean {
  if ('key' in range) return key === range.key;
  if ('prefix' in range) return key.startsWith(range.prefix);
  return compareKeys(key, range.from) >= 0 && compareKeys(key, range.to) < 0;
}
