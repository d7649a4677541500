import { hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { keyFor, readProtectedFile, writeFileAtomic } from '../../../core/base/files/index.ts';
import { readCopy } from '../catalogue/copy.ts';
import { readImage } from '../catalogue/encrypted-image.ts';
import { HEADER_BYTES } from '../chunks/frame.ts';
import type { ChunkFile } from '../chunks/index.ts';
import { besideOf, tryRead } from '../chunks/index-copy.ts';
import type { Compactor } from '../compactor.ts';
import { daysPath } from '../days/index.ts';
import type { Points } from '../points.ts';
import type { ListedFile, Listing, SnapshotSource } from '../snapshot-types.ts';
import { encodeFrame } from './format.ts';

const PIECE_BYTES = 4 * 1024 * 1024;
/**
 * How long compaction is paused after each snapshot request, so that the listed files are not replaced while the client reads them. The
 * pause ends by itself, so nothing has to be released if the client dies.
 */
const HOLD_MS = 120_000;

/** Lets a snapshot list and read a running store's files. It yields to the event loop between chunks, and makes no copies on disk. */
export function snapshotSource(points: Points, compactor: Compactor, cataloguePath: string): SnapshotSource {
  // An empty file, whose modification time is the record, so that it needs no space and has no contents to damage.
  const lossPath = join(dirname(cataloguePath), 'accepted-loss');
  return {
    noteLoss: () => writeFileAtomic(lossPath, ''),
    async list(): Promise<Listing> {
      const [image, files, unflushed] = await compactor.holdFiles(HOLD_MS, async () => {
        // Flush once compaction has paused. It may have removed the originals of values that a deletion wrote back, leaving them only in
        // memory and the log, which a snapshot omits. If the flush fails, go on: a failing disk's files are still worth saving.
        const failure = await compactor.sealer.sealForCopy().then(() => undefined, messageOf);
        const key = keyFor(cataloguePath);
        const found = key ? readImage(cataloguePath, key) : readCopy(cataloguePath);
        if (found === undefined) throw new LatticeError('DISK_FAILED', `${cataloguePath} has no intact copy.`);
        // Wait for any flush in progress, since the catalogue just read may already refer to its files. Listing a file that the catalogue
        // lacks is harmless: the restored store removes it at startup.
        await compactor.sealer.flushed();
        const listed: ListedFile[] = [];
        for (const { file } of points.files) listed.push(await setImmediate(describe(file)));
        return [found, listed, failure] as const;
      });
      const days = await readProtectedFile(daysPath(cataloguePath)).catch(() => undefined);
      const catalogue = await promisify(gzip)(image.bytes);
      const lossMs = statSync(lossPath, { throwIfNoEntry: false })?.mtimeMs;
      return { catalogue: catalogue.toString('base64'), days: days?.toString('base64'), files, unflushed, lossMs };
    },
    async read(id, version) {
      compactor.renewHold(HOLD_MS);
      const find = () => points.files.find(({ file }) => file.id === id)?.file;
      const file = find();
      const piece = file && describe(file).pieces.find((one) => one.version === version);
      if (file === undefined || piece === undefined) return undefined;
      const parts: Uint8Array[] = [];
      for (let at = piece.from; at < piece.to; at++) {
        if (find() !== file) return undefined;
        parts.push(...encodeFrame(file.entries.header(at), file.packed(at)));
        await setImmediate();
      }
      return Buffer.concat(parts);
    },
  };
}

function describe({ id, path, entries, isComplete }: ChunkFile): ListedFile {
  // The id alone does not identify the contents: ids repeat in other stores and after a restore, and a split truncates a file.
  const { ino, mtimeMs = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {};
  const identity = [id, ino, mtimeMs, hash('sha256', entries.bytes)];
  const pieces: ListedFile['pieces'] = [];
  for (let to = 0; to < entries.count;) {
    const from = to;
    let bytes = 0;
    while (to < entries.count && bytes < PIECE_BYTES) bytes += HEADER_BYTES + entries.payloadBytes(to++);
    pieces.push({ version: hash('sha256', [identity, from, to].join()).slice(0, 32), from, to, bytes });
  }
  return { id, mtimeMs, isComplete, fields: tryRead(besideOf(path, 'fields'))?.toString(), pieces };
}
