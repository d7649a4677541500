import { assertRoom, freeBytesOf, isSameDisk, keepBytesFor } from '../../base/files/index.ts';
import { readSettings } from './settings.ts';

/** Call it before writing `bytes`. Rejects with DISK_FULL. */
export type SpaceGuard = (bytes: number) => Promise<void>;

/** The space to leave free on a data folder's disk, following `buffer.freeBytesMin` in its settings.yaml. */
export function keepBytesOf(dataDir: string): number {
  try {
    const limits = Object.values(readSettings(dataDir)).map((section) => Object(section).buffer?.freeBytesMin);
    return keepBytesFor(limits.filter(Number.isInteger).sort((a, b) => b - a)[0]);
  } catch {
    // Uses the default, so that an invalid settings.yaml does not block commands such as export or backup.
    return keepBytesFor();
  }
}

/** Guards writes to `path` if it is on the data folder's disk. Rejects with DISK_FULL if there is no room for `expectedBytes`. */
export async function guardSpace(dataDir: string, path: string, expectedBytes = 0): Promise<SpaceGuard> {
  if (!(await isSameDisk(dataDir, path))) return async () => {};
  const keepBytes = keepBytesOf(dataDir);
  const guard: SpaceGuard = async (bytes) => assertRoom(path, await freeBytesOf(path), bytes, keepBytes);
  await guard(expectedBytes);
  return guard;
}
