import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Random } from '../../../core/random/index.ts';

/* Damages the files of a stopped node, as a failing disk does. */

export const DAMAGES = ['flip', 'truncate'] as const;
export type DamageKind = (typeof DAMAGES)[number];

/** The files that have content, by kind and relative to the folder. Names of one kind differ only in numbers and hashes. */
export function filesByKind(dataDir: string): Map<string, string[]> {
  const files = readdirSync(dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => statSync(path).size > 0)
    .map((path) => relative(dataDir, path));
  return Map.groupBy(files.sort(), (file) => file.replace(/[0-9a-f-]{16,}|\d+/g, '#'));
}

/** Flips one bit of a file that has content, or truncates it. Returns what it did, such as "flipped bit 3 of byte 120". */
export function damageFile(path: string, kind: DamageKind, random: Random): string {
  const bytes = readFileSync(path);
  // Logs end in zeros, where damage would test nothing.
  const offset = random.below(bytes.findLastIndex((byte) => byte !== 0) + 1);
  if (kind === 'truncate') {
    truncateSync(path, offset);
    return `truncated to ${offset} of ${bytes.length} bytes`;
  }
  const bit = random.below(8);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << bit), offset);
  writeFileSync(path, bytes);
  return `flipped bit ${bit} of byte ${offset}`;
}
