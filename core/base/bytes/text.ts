import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/** UTF-16 without a byte order mark can pass for UTF-8, with a NUL beside each ASCII character. A logger's power cuts leave whole runs. */
const INTERLEAVED_NULS = /(?<!\0)\0[^\0]\0/;

/**
 * The decoder for a file that starts with `head`. As in browsers, a byte order mark decides, and otherwise `encoding`. Nothing is
 * guessed, because a table has too few letters for that: detectors take `Temp °C` in Windows-1252 for Urdu.
 */
export function decoderOf(head: Uint8Array, encoding = 'utf-8', fatal = true): TextDecoder {
  return new TextDecoder(getBOMEncoding(head) ?? encoding, { fatal });
}

/** Undefined if the bytes are not text in the decoder's encoding. `stream` says that more will follow. */
export function tryDecode(decoder: TextDecoder, bytes?: Uint8Array, stream = false): string | undefined {
  try {
    const text = decoder.decode(bytes, { stream });
    return INTERLEAVED_NULS.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Decodes a file that a person wrote. The result has no byte order mark, and its lines end in LF. Throws if it would be garbled. */
export function decodeText(bytes: Uint8Array): string {
  const text = tryDecode(decoderOf(bytes), bytes);
  if (text === undefined) throw new Error('the text is not UTF-8; save it as UTF-8');
  return text.replace(/^\uFEFF+/gm, '').replace(/\r\n?/g, '\n');
}

/** Removes the line ending and any blank lines after a text. Spaces on its last line stay, since a password may end in one. */
export function withoutFinalBlankLines(text: string): string {
  const end = text.indexOf('\n', text.trimEnd().length);
  return end < 0 ? text : text.slice(0, end);
}

export function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`);
}
