import { isUtf8 } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { decoderOf, tryParseJson } from '../bytes/index.ts';

/*
 * A small text file cannot hold its own checksum: scripts read it, and users edit some. So `NAME.mirror` holds
 * the line `lattice-mirror 1 CRC32`, then the same content.
 *
 * A file that differs from its mirror was either damaged, or written by something that knows no mirrors. Only the content can tell
 * which, since copying a folder changes times and inodes. Damage truncates a file, breaks its syntax, or changes single bits or
 * one byte in place. Anything else is an edit, and stays.
 */
export const MIRROR_SUFFIX = '.mirror';
const HEADER_BYTES = 26;
const WHITESPACE = Buffer.from('\t\r\n');
const PEM = /^(-----BEGIN [A-Z ]+-----\s[\sA-Za-z0-9+/=]+-----END [A-Z ]+-----\s*)+$/;

export function encodeMirror(content: Uint8Array): Buffer {
  const checksum = crc32(content).toString(16).padStart(8, '0');
  return Buffer.concat([Buffer.from(`lattice-mirror 1 ${checksum}\n`), content]);
}

/** Undefined if the mirror is damaged, or of a later version. */
export function decodeMirror(mirror: Buffer): Buffer | undefined {
  const content = mirror.subarray(HEADER_BYTES);
  return encodeMirror(content).equals(mirror) ? content : undefined;
}

/** One changed byte, or a truncation. */
export interface SmallChange {
  /** The text before the change. */
  before: string;
  from: string;
  /** Empty for a truncation. */
  to: string;
  isOneBit: boolean;
}

export interface EditRules {
  /** For a user-edited file: whether a change that looks like damage is an edit. */
  isEdit?: ((change: SmallChange) => boolean) | undefined;
  /** The file is written by hand, so a syntax error that changes its length is the user's edit rather than damage. */
  isHandWritten?: boolean | undefined;
}

/** Whether a file is a damaged version of its mirror's content. */
export function isDamagedVersion(file: Buffer, mirrored: Buffer, { isEdit, isHandWritten }: EditRules = {}): boolean {
  if (file.equals(mirrored)) return false;
  const changed = [...file.keys()].filter((at) => file[at] !== mirrored[at]);
  const isResized = changed.length > 0 ? file.length !== mirrored.length : file.length > mirrored.length;
  if (isResized && isHandWritten) return false;
  // A hand-written file may be in UTF-16, and so fail `isText` even when intact. In that case it counts as damaged if it
  // has more characters outside printable ASCII than its mirror copy.
  const isReadable = isHandWritten && !isText(mirrored) ? nonAsciiCount(file) <= nonAsciiCount(mirrored) : isText(file);
  if (!isReadable || (!isHandWritten && !hasSyntaxOf(file, mirrored))) return true;
  const isOneBit = (at: number): boolean => Number.isInteger(Math.log2((file[at] ?? 0) ^ (mirrored[at] ?? 0)));
  if (isResized || (changed.length > 1 && !changed.every(isOneBit))) return false;
  return (changed.length > 0 ? changed : [file.length]).some((at) => {
    const [from, to] = [mirrored.toString('latin1', at, at + 1), file.toString('latin1', at, at + 1)];
    return isEdit?.({ before: textOf(file.subarray(0, at)), from, to, isOneBit: isOneBit(at) }) !== true;
  });
}

function isText(file: Buffer): boolean {
  return isUtf8(file) && file.every((byte) => byte >= 0x20 || WHITESPACE.includes(byte));
}

/** Invalid bytes become U+FFFD, since the file may be damaged or cut short. */
function textOf(file: Buffer): string {
  return decoderOf(file, 'utf-8', false).decode(file).replace(/\r\n?/g, '\n');
}

function nonAsciiCount(file: Buffer): number {
  return textOf(file).replace(/[\t\n -~]/g, '').length;
}

function hasSyntaxOf(file: Buffer, mirrored: Buffer): boolean {
  if (PEM.test(mirrored.toString())) return PEM.test(file.toString());
  return typeof tryParseJson(mirrored) !== 'object' || tryParseJson(file) !== undefined;
}
