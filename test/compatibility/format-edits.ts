import { createHash } from 'node:crypto';
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { systemClock } from '../../core/base/time/index.ts';
import { openLog } from '../../core/base/wal/index.ts';

/** Changes a file or a log as a later version might have written it, with valid checksums. */
export type Edit = (path: string) => void | Promise<void>;

export function patch(change: (bytes: Buffer) => unknown): Edit {
  return (path) => {
    const bytes = readFileSync(path);
    change(bytes);
    writeFileSync(path, bytes);
  };
}

/** Sets a field of a header that ends in its CRC. */
export function headerField(offset: number, crcOffset: number): Edit {
  return patch((bytes) => {
    bytes.writeUInt32LE(9, offset);
    bytes.writeUInt32LE(crc32(bytes.subarray(0, crcOffset)), crcOffset);
  });
}

/** Appends a record to a log, followed by a torn write that recovery would truncate. */
export function record(...parts: (string | number[] | Uint8Array)[]): Edit {
  return async (directory) => {
    const log = await openLog({ directory }, { clock: systemClock });
    await log.append(Buffer.concat(parts.map((part) => Buffer.from(part))));
    await log.close();
    const segments = readdirSync(directory).filter((name) => name.endsWith('.log'));
    appendFileSync(join(directory, segments.sort().at(-1)!), 'torn');
  };
}

export const laterJson: Edit = (path) => {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, '{"version":9}');
};

/** Replaces text in the first frame of a broker's checkpoint. */
export function checkpointHead(from: string, to: string): Edit {
  return patch((bytes) => {
    bytes.write(to, bytes.indexOf(from));
    bytes.writeUInt32LE(crc32(bytes.subarray(12, 12 + bytes.readUInt32LE(0))), 4);
  });
}

/** The SHA-256 of every file under a directory, by path. */
export function digests(directory: string): Record<string, string> {
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  return Object.fromEntries(paths.map((path) => [path, createHash('sha256').update(readFileSync(path)).digest('hex')]));
}
