import { readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Random } from '../../../core/base/random/index.ts';

/* The ways to damage a stopped node's files, imitating a failing disk. */

export const DAMAGES = ['flip', 'truncate'] as const;
export type DamageKind = (typeof DAMAGES)[number];

/** The folder's non-empty data files as relative paths, grouped so that names differing only in numbers and hashes are together. */
export function filesByKind(dataDir: string): Map<string, string[]> {
  const files = readdirSync(dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith('lock-'))
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => statSync(path).size > 0)
    .map((path) => relative(dataDir, path));
  return Map.groupBy(files.sort(), (file) => file.replace(/[0-9a-f-]{16,}|\d+/g, '#'));
}

/** Flips one bit of a file that has content, or truncates it. Returns what it did, such as "flipped bit 3 of byte 120". */
export function damageFile(path: string, kind: DamageKind, random: Random): string {
  const bytes = readFileSync(path);
  // Picks an offset before the trailing zeros of a log file, where damage would have no effect.
  const offset = random.below(bytes.findLastIndex((byte) => byte !== 0) + 1);
  const bit = random.below(8);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << bit), offset);
  // Preserves the modification time, as real disk corruption would.
  const { atime, mtime } = statSync(path);
  writeFileSync(path, kind === 'flip' ? bytes : bytes.subarray(0, offset));
  utimesSync(path, atime, mtime);
  return kind === 'flip' ? `flipped bit ${bit} of byte ${offset}` : `truncated to ${offset} of ${bytes.length} bytes`;
}
