import { closeSync, openSync, writeSync } from 'node:fs';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Truth } from '../truth/index.ts';

/** The ground truth file, as NDJSON. Records are few, so writes are synchronous. */
export interface TruthFile {
  write(truth: Truth): void;
  close(): void;
}

/** Discards records if there is no path. Throws CONFIG_UNREADABLE if the file cannot be written. */
export function openTruthFile(path: string | undefined): TruthFile {
  if (path === undefined) return { write: () => {}, close: () => {} };
  let file: number;
  try {
    file = openSync(path, 'w');
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${path}: ${messageOf(cause)}.`, { cause });
  }
  return {
    write: (truth) => writeSync(file, `${JSON.stringify(truth)}\n`),
    close: () => closeSync(file),
  };
}
