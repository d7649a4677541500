import { readdir, readFile, readlink, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** The drivers' file system. Paths are relative to the root that holds sys/ and proc/. */
export interface SensorFs {
  /** Trimmed content; undefined if the file is missing or the sensor does not respond. */
  read(path: string): Promise<string | undefined>;
  /** In natural order; empty if the folder is missing. */
  list(path: string): Promise<string[]>;
  /**
   * Resolves a sys/class or sys/bus link to the physical device path, which is stable, unlike numbers such as hwmon2. Returns a
   * non-link unchanged.
   */
  deviceOf(path: string): Promise<string>;
  /** As df counts it; undefined if unavailable. */
  space(path: string): Promise<{ usedBytes: number; availableBytes: number } | undefined>;
}

/** Sorts hwmon2 before hwmon10, without the 2 MB that Intl.Collator costs. */
export function byNumber(one: string, other: string): number {
  const [ones, others] = [one, other].map((name) => name.replace(/\d+/g, (digits) => digits.padStart(12, '0')));
  return (ones as string) < (others as string) ? -1 : 1;
}

/** A failing sensor (EIO, EAGAIN, ENODATA) and an unplugged one (ENOENT, ENODEV) both give no value. */
export function nodeSensorFs(root: string): SensorFs {
  return {
    async read(path) {
      try {
        return (await readFile(join(root, path), 'utf8')).trim();
      } catch {
        return undefined;
      }
    },
    async list(path) {
      try {
        return (await readdir(join(root, path))).sort(byNumber);
      } catch {
        return [];
      }
    },
    async deviceOf(path) {
      try {
        return dirname(join(dirname(path), await readlink(join(root, path))));
      } catch {
        return path;
      }
    },
    async space(path) {
      try {
        const { blocks, bfree, bavail, bsize } = await statfs(join(root, path));
        return { usedBytes: (blocks - bfree) * bsize, availableBytes: bavail * bsize };
      } catch {
        return undefined;
      }
    },
  };
}

/** Undefined if the attribute is missing or not numeric. */
export async function readNumber(fs: SensorFs, path: string): Promise<number | undefined> {
  const text = await fs.read(path);
  if (text === undefined || text === '') return undefined;
  const value = Number(text);
  return Number.isFinite(value) ? value : undefined;
}
