import { fnv1a } from '../fnv1a.ts';
import { isMeshName } from '../topics.ts';
import { PAYLOAD_LIMITS } from './types.ts';

/** Characters that line protocol cannot carry in a field name, or that stores treat differently. */
const UNSTORABLE = /[\p{Cc}\p{Cs}\u2028\u2029"\\]/gu;
const HASH_LENGTH = 8;
const DEVICE_LENGTH_MAX = 64;

export function isFieldName(text: string): boolean {
  return (
    text !== '' &&
    text !== '*' &&
    text.length <= PAYLOAD_LIMITS.nameLengthMax &&
    text !== '__proto__' &&
    text.search(UNSTORABLE) < 0
  );
}

/** The name itself if it can be stored; otherwise its readable part and a hash, so that two names stay distinct. */
export function fieldName(raw: string): string {
  if (isFieldName(raw)) return raw;
  return `${raw.slice(0, PAYLOAD_LIMITS.nameLengthMax - HASH_LENGTH - 1).replace(UNSTORABLE, '_')}~${hashOf(raw)}`;
}

/** The name itself if it is valid in a topic; otherwise its ASCII letters and digits and a hash. */
export function deviceId(raw: string): string {
  if (isMeshName(raw)) return raw;
  const words = raw
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .match(/[\w.]+/g) ?? ['device'];
  return `${words.join('-').slice(0, DEVICE_LENGTH_MAX - HASH_LENGTH - 1)}-${hashOf(raw.normalize())}`;
}

/** A 41-bit hash, as 8 base-36 digits. */
function hashOf(text: string): string {
  const bits = fnv1a(text) * 2 ** 9 + (fnv1a(`#${text}`) >>> 23);
  return bits.toString(36).padStart(HASH_LENGTH, '0');
}
