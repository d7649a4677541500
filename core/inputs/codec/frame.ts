import { asBuffer } from '../../base/bytes/index.ts';
import type { InputRule } from '../config.ts';

type Encoding = NonNullable<InputRule['encoding']>;

const HEX = /^(?:0x)?(?:[\da-f]{2}[ :-]?)*$/i;
const BASE64 = /^(?:[\w+/-]{4})*(?:[\w+/-]{2}(?:==)?|[\w+/-]{3}=?)?$/;

/** The encoding that a payload appears to have. Hex comes first, since it is also valid base64. */
export function apparentEncoding(payload: Uint8Array): Encoding {
  const text = textOf(payload);
  return text.length < 2 ? 'raw' : HEX.test(text) ? 'hex' : text.length >= 4 && BASE64.test(text) ? 'base64' : 'raw';
}

/** Returns a payload's bytes, or why they cannot be read. Nothing is guessed, since a misread frame still gives plausible numbers. */
export function bytesOf(payload: Uint8Array, encoding: Encoding | undefined): Uint8Array | string {
  if (encoding === undefined) {
    if (isJson(payload)) return 'the payload is JSON without a LoRaWAN frame; read `input.text`, or add --encoding raw';
    const apparent = apparentEncoding(payload);
    if (apparent !== 'raw')
      return `the payload looks like ${apparent}; add --encoding ${apparent}, or --encoding raw if it is not`;
  }
  // Copies the bytes, since passing a view to another thread would copy the whole buffer behind it.
  if (encoding === undefined || encoding === 'raw') return new Uint8Array(payload);
  const text = textOf(payload);
  if (!(encoding === 'hex' ? HEX : BASE64).test(text))
    return `the payload is not ${encoding}; check the rule's --encoding`;
  return new Uint8Array(Buffer.from(encoding === 'hex' ? text.replace(/^0x|[ :-]/gi, '') : text, encoding));
}

export const isJson = (payload: Uint8Array): boolean =>
  /^\s*\{\s*".*\}\s*$/s.test(asBuffer(payload).toString('latin1'));

function textOf(payload: Uint8Array): string {
  return asBuffer(payload)
    .toString('latin1')
    .replace(/^"(.+)"$|\r?\n$/, '$1');
}
