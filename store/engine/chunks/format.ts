import { closeSync, fstatSync, openSync } from 'node:fs';
import { unsupportedFormat } from '../../../core/base/errors/index.ts';
import { KEY_ID_BYTES, keyFor, onlyFormatErrors, requireKey, unknownVersion } from '../../../core/base/files/index.ts';
import { ENCRYPTED_FILE_VERSION, ENCRYPTED_FRAME_MAGIC, FILE_VERSION, FOOTER_BYTES, HEADER_BYTES } from './frame.ts';
import { readIndexCopy } from './index-copy.ts';
import { readAt, readFooter, readFrame } from './read-frames.ts';

/** Describes a footer's version if it is unknown. `tail` may include the index. */
export function unknownFileVersion(tail: Buffer): string | undefined {
  return unknownVersion(tail.readUInt32LE(tail.length - FOOTER_BYTES + 12), [FILE_VERSION, ENCRYPTED_FILE_VERSION]);
}

/** Rejects with FORMAT_UNSUPPORTED, ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
export function checkChunkFormat(path: string): Promise<void> {
  return onlyFormatErrors(async () => {
    const file = openSync(path, 'r');
    try {
      const { size } = fstatSync(file);
      const footer = readFooter(file, size);
      const unknown = footer && unknownFileVersion(footer);
      if (footer && unknown !== undefined && !isKnownByCopy(path, footer)) throw unsupportedFormat(path, unknown);
      const start = readAt(file, 0, HEADER_BYTES + KEY_ID_BYTES);
      if (start?.readUInt32LE(0) !== ENCRYPTED_FRAME_MAGIC) return;
      const [key, keyId] = [keyFor(path), start.subarray(HEADER_BYTES)];
      // Reports a wrong key only if the first frame's CRC is valid; otherwise a different key id is just corruption.
      if (!key?.id.equals(keyId) && readFrame(file, 0, size)) requireKey(key, keyId, path);
    } finally {
      closeSync(file);
    }
  });
}

/** No checksum covers the version. If the same index was copied with a known version, the file is damaged rather than newer. */
function isKnownByCopy(path: string, footer: Buffer): boolean {
  const copy = readIndexCopy(path)?.subarray(-FOOTER_BYTES);
  return copy?.readUInt32LE(4) === footer.readUInt32LE(4) && unknownFileVersion(copy) === undefined;
}

export function isPlainChunkFile(path: string): boolean {
  const file = openSync(path, 'r');
  try {
    const footer = readFooter(file, fstatSync(file).size) ?? readIndexCopy(path)?.subarray(-FOOTER_BYTES);
    if (footer !== undefined && unknownFileVersion(footer) === undefined)
      return footer.readUInt32LE(12) === FILE_VERSION;
    return readAt(file, 0, 4)?.readUInt32LE(0) !== ENCRYPTED_FRAME_MAGIC;
  } finally {
    closeSync(file);
  }
}
