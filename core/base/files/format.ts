import { tryParseJson } from '../bytes/index.ts';
import { unsupportedFormat } from '../errors/index.ts';
import { readMirrored } from './mirrored-file.ts';
import { isRefusedData, readProtectedFile } from './protected-file.ts';

/*
 * Format checks run before recovery and only read. Recovery truncates or replaces what it cannot parse, which is right for
 * corruption and would destroy the data of a later version.
 */

/** Describes what is unknown about the bytes, such as "version 2"; undefined when their format is known. */
export type FormatCheck = (bytes: Buffer) => string | undefined;

/** Rejects only for an unknown format or a wrong or missing key: missing, unreadable and corrupt files are left to recovery. */
export async function onlyFormatErrors(check: () => Promise<unknown>): Promise<void> {
  try {
    await check();
  } catch (error) {
    if (isRefusedData(error)) throw error;
  }
}

/** For a file that fits in memory. Rejects with FORMAT_UNSUPPORTED. */
export function checkFileFormat(path: string, check: FormatCheck): Promise<void> {
  return onlyFormatErrors(async () => {
    const unknown = check(await readProtectedFile(path));
    if (unknown !== undefined) throw unsupportedFormat(path, unknown);
  });
}

/** Checks the top-level `version` of a JSON file; a file without one is old or corrupt, and passes. Rejects with FORMAT_UNSUPPORTED. */
export function checkJsonVersion(path: string, known: readonly unknown[] = [1]): Promise<void> {
  return onlyFormatErrors(async () => {
    const unknown = unknownVersion(jsonFields(readMirrored(path))['version'] ?? known[0], known);
    if (unknown !== undefined) throw unsupportedFormat(path, unknown);
  });
}

export function unknownVersion(version: unknown, known: readonly unknown[]): string | undefined {
  return known.includes(version) ? undefined : `version ${JSON.stringify(version)} (supported: ${known.join(', ')})`;
}

export function unknownKind(kind: unknown, known: readonly unknown[]): string | undefined {
  return known.includes(kind) ? undefined : `unknown kind ${JSON.stringify(kind ?? null)}`;
}

/** For a 32-bit magic number that ends in its version as an ASCII digit. A different prefix is corruption. */
export function unknownMagicVersion(magic: number, known: number): string | undefined {
  const versionOf = (value: number): number => (value & 0xff) - 0x30;
  return magic >>> 8 === known >>> 8 ? unknownVersion(versionOf(magic), [versionOf(known)]) : undefined;
}

/** For JSON records whose kind is given by the presence of a key. */
export function unknownJsonKind(record: Buffer, keys: readonly string[]): string | undefined {
  // Fast path: nearly every record starts with a known key, which avoids parsing the whole log as JSON.
  const start = record.toString('latin1', 0, 16);
  if (keys.some((key) => start.startsWith(`{"${key}":`))) return undefined;
  const found = Object.keys(jsonFields(record));
  return found.some((key) => keys.includes(key)) ? undefined : unknownKind(found[0] ?? record[0], keys);
}

/** The fields of a JSON object; none when the bytes are anything else. */
export function jsonFields(bytes: Buffer): Record<string, unknown> {
  const value = tryParseJson<Record<string, unknown> | null>(bytes);
  return typeof value === 'object' && value !== null ? value : {};
}
