import { isUtf8 } from 'node:buffer';

export const INVALID_UTF8 = 'invalid UTF-8';

/** A line for an error message. If it is not UTF-8, its non-ASCII bytes are written as `\xFC`, so that two such lines differ. */
export function printableLine(line: Buffer): string {
  if (isUtf8(line)) return line.toString();
  return line
    .toString('latin1')
    .replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).toUpperCase()}`);
}
