import { decode, type TagDecodeControl, type Token, Tokenizer, Type } from 'cborg';
import { bigIntDecoder, bigNegIntDecoder } from 'cborg/taglib';
import { shortestFloat } from '../../base/bytes/shortest-float.ts';

/** https://www.rfc-editor.org/rfc/rfc8949.html#name-tagging-of-items: times, large integers, decimal fractions, bytes, and the mark of a CBOR file. */
const content = (next: TagDecodeControl): unknown => next();
const fraction = (next: TagDecodeControl): number => Number((next() as unknown[]).toReversed().join('e'));
const TAGS = {
  0: content,
  1: content,
  2: bigIntDecoder,
  3: bigNegIntDecoder,
  4: fraction,
  64: content,
  55799: content,
};
/** The names of SenML's integer keys, from -6: https://www.rfc-editor.org/rfc/rfc8428#section-6 */
const SENML_LABELS = 'bs bv bu bt bn bver n u v vs vb s t ut vd'.split(' ');
const OPTIONS = { useMaps: true, rejectDuplicateMapKeys: true, allowBigInt: true, tags: TAGS };

/** Shortens 32-bit floats, which are five bytes long. */
class ShortFloats extends Tokenizer {
  override next(): Token {
    const token = super.next();
    if (token.type === Type.float && token.encodedLength === 5) token.value = shortestFloat(token.value);
    return token;
  }
}

/** Converts CBOR to JSON values. Integer keys become names, and byte strings base64. */
export function readCbor(bytes: Uint8Array): unknown {
  const value: unknown = decode(bytes, { ...OPTIONS, tokenizer: new ShortFloats(bytes, OPTIONS) });
  const records = Array.isArray(value) && value.every((each) => each instanceof Map) ? value : [];
  const isSenml = records.some((each) => typeof (each.get(0) ?? each.get(-2)) === 'string' && each.has(2));
  return plain(
    isSenml
      ? records.map((each) => new Map([...each].map(([key, item]) => [SENML_LABELS[key + 6] ?? key, item])))
      : value,
  );
}

function plain(value: unknown): unknown {
  if (value instanceof Map) return Object.fromEntries([...value].map(([key, each]) => [String(key), plain(each)]));
  if (value instanceof Uint8Array) return `base64:${Buffer.from(value).toString('base64')}`;
  if (Array.isArray(value)) return value.map(plain);
  return typeof value === 'bigint' ? String(value) : value;
}
