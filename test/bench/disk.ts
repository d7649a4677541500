import { readFile, stat } from 'node:fs/promises';

/** See the kernel's block/stat.rst; /proc/diskstats has the same counters. */
const SECTORS_WRITTEN = 6;
const SECTOR_BYTES = 512;

/**
 * Bytes written to the folder's whole disk, including the file system journal. Per-process counters count cache pages, which can be
 * sixteen times larger than the write.
 */
export async function writtenBytes(folder: string): Promise<number> {
  const { dev } = await stat(folder);
  const device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
  const counts = await readFile(`/sys/dev/block/${device}/stat`, 'utf8').catch(() => {
    throw new Error(`${folder} is on no disk of this machine; see --data.`);
  });
  return Number(counts.trim().split(/\s+/)[SECTORS_WRITTEN]) * SECTOR_BYTES;
}
