import { join } from 'node:path';
import { errnoOf } from '../errors/index.ts';
import {
  decodeSegmentHeader,
  FORMAT_VERSIONS,
  frameBytesAt,
  framePositionAt,
  resync,
  SEGMENT_HEADER_BYTES,
} from './frame.ts';
import { isDiskFull, type LogFile, type LogFs } from './fs.ts';
import { baseOfName } from './segment.ts';

/*
 * A mirrored log writes each segment twice, to `NAME.log` and `NAME.log.mirror`, with the same bytes at the same offsets. Before
 * recovery, each file gets the valid frames that only the other has. Nothing but valid frames is ever copied, so an interrupted
 * repair destroys no record. A file with a read error is replaced, since a bad sector may refuse writes too.
 */
const SUFFIX = '.mirror';

export const mirrorOf = (path: string): string => path + SUFFIX;

/** Wraps a file system so that every change to a segment also goes to its mirror, and fails if either write does. */
export function withMirrors(fs: LogFs): LogFs {
  const isSegment = (path: string): boolean => /\d{20}\.log$/.test(path);
  return {
    makeDirectory: (path) => fs.makeDirectory(path),
    readDirectory: (path) => fs.readDirectory(path),
    rename: (from, to) => fs.rename(from, to),
    syncDirectory: (path) => fs.syncDirectory(path),
    machineBoot: () => fs.machineBoot(),
    lock: (directory) => fs.lock(directory),
    async open(path, mode) {
      const file = await fs.open(path, mode);
      return isSegment(path) ? mirrored(file, () => fs.open(mirrorOf(path), 'create')) : file;
    },
    async unlink(path) {
      if (isSegment(path)) await removeMirror(fs, path);
      await fs.unlink(path);
    },
  };
}

export async function removeMirror(fs: LogFs, segmentPath: string): Promise<void> {
  await fs.unlink(mirrorOf(segmentPath)).catch((error: unknown) => {
    if (errnoOf(error) !== 'ENOENT') throw error;
  });
}

/** Duplicates a file's writes to its mirror. The mirror is opened at the first write, so that reading works on a full disk. */
function mirrored(file: LogFile, openMirror: () => Promise<LogFile>): LogFile {
  let mirror: LogFile | undefined;
  const toBoth = async (change: (each: LogFile) => Promise<void>): Promise<void> => {
    mirror ??= await openMirror();
    // Wait for both writes: the caller's undo of a failed one must not race with the other.
    const results = await Promise.allSettled([change(file), change(mirror)]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  };
  return {
    size: () => file.size(),
    pread: (buffer, offset) => file.pread(buffer, offset),
    writev: (buffers, offset) => toBoth((each) => each.writev(buffers, offset)),
    truncate: (bytes) => toBoth((each) => each.truncate(bytes)),
    datasync: () => toBoth((each) => each.datasync()),
    close: () => file.close().finally(() => mirror?.close()),
  };
}

/** Repairs each segment from its mirror, and the reverse. Resolves with the paths of the repaired segments. */
export async function repairSegments(disk: LogFs, directory: string): Promise<string[]> {
  const fs = disk.forRepair ?? disk;
  const names = (await fs.readDirectory(directory)).map((name) => name.replace(/\.mirror$/, ''));
  const repaired: string[] = [];
  for (const name of new Set(names)) {
    const base = baseOfName(name);
    const path = join(directory, name);
    if (base !== undefined && (await repairSegment(fs, path, base))) repaired.push(path);
  }
  return repaired;
}

/** Resolves with whether the segment needed repair. Recovery syncs the folder afterwards. */
export async function repairSegment(fs: LogFs, path: string, base: number): Promise<boolean> {
  const contents = [await contentOf(fs, path), await contentOf(fs, mirrorOf(path))];
  let [segment = Buffer.alloc(0), mirror = Buffer.alloc(0)] = contents;
  const [own, other] = [decodeSegmentHeader(segment), decodeSegmentHeader(mirror)];
  const header = own ?? other;
  if (header?.base !== base || !FORMAT_VERSIONS.includes(header.version)) return false;
  if (segment.equals(mirror)) return false;
  if (contents[0] === undefined) await fs.unlink(path);
  if (contents[1] === undefined) await removeMirror(fs, path);
  if (own !== undefined && other !== undefined && (own.marker !== other.marker || own.version !== other.version)) {
    // The mirror is stale: the segment was replaced without it.
    await removeMirror(fs, path);
    mirror = Buffer.alloc(0);
  }
  const forSegment: Range[] = own === undefined ? [[0, SEGMENT_HEADER_BYTES]] : [];
  const forMirror: Range[] = decodeSegmentHeader(mirror) === undefined ? [[0, SEGMENT_HEADER_BYTES]] : [];
  const sharedBytes = Math.min(segment.length, mirror.length);
  for (const { range, source } of validFrames([segment, mirror], header.marker, base)) {
    if (range[1] <= sharedBytes && segment.compare(mirror, ...range, ...range) === 0) continue;
    const missing = source === segment ? forMirror : forSegment;
    const last = missing.at(-1);
    if (last?.[1] === range[0]) last[1] = range[1];
    else missing.push(range);
  }
  await copyRanges(fs, mirror, forSegment, path).catch((error: unknown) => {
    if (!isDiskFull(error) || forMirror.length > 0) throw error;
    // The disk is full, so replace the segment with its complete mirror; a rename needs no space.
    return fs.rename(mirrorOf(path), path);
  });
  // Ignore a failure to repair the mirror, so that a full disk cannot keep the log from opening; the next open tries again.
  await copyRanges(fs, segment, forMirror, mirrorOf(path)).catch(() => {});
  return forSegment.length > 0;
}

type Range = [from: number, to: number];

/** Each frame that is valid in any of the files, from the first that has it. */
function* validFrames(files: Buffer[], marker: number, base: number): Generator<{ range: Range; source: Buffer }> {
  let offset = SEGMENT_HEADER_BYTES;
  let position = base;
  for (;;) {
    let end = offset;
    const source = files.find((bytes) => {
      end = offset + frameBytesAt(bytes, offset, bytes.length, marker);
      return end > offset && framePositionAt(bytes, offset) === position;
    });
    if (source !== undefined) {
      yield { range: [offset, end], source };
      offset = end;
      position++;
      continue;
    }
    const [next] = files
      .map((bytes) => ({ bytes, at: resync(bytes, offset, bytes.length, marker, position, Number.POSITIVE_INFINITY) }))
      .filter(({ at }) => at !== -1)
      .sort((one, other) => one.at - other.at);
    if (next === undefined) return;
    offset = next.at;
    position = framePositionAt(next.bytes, offset);
  }
}

/** Empty for a missing file; undefined for one that cannot be read. */
async function contentOf(fs: LogFs, path: string): Promise<Buffer | undefined> {
  const file = await fs.open(path, 'existing').catch((error: unknown) => {
    if (errnoOf(error) !== 'ENOENT') throw error;
  });
  if (file === undefined) return Buffer.alloc(0);
  try {
    const bytes = Buffer.allocUnsafeSlow(await file.size());
    return bytes.subarray(0, await file.pread(bytes, 0));
  } catch {
    return undefined;
  } finally {
    await file.close();
  }
}

async function copyRanges(fs: LogFs, source: Buffer, ranges: readonly Range[], path: string): Promise<void> {
  if (ranges.length === 0) return;
  const file = await fs.open(path, 'create');
  try {
    for (const range of ranges) await file.writev([source.subarray(...range)], range[0]);
    await file.datasync();
  } finally {
    await file.close();
  }
}
