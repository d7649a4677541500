import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from '../../../core/base/errors/index.ts';
import { type EncryptionKey, writeProtectedFile } from '../../../core/base/files/index.ts';
import { readCheckpoint } from '../../../gateway/cluster/crdt/index.ts';
import { finishedEdits } from '../../../gateway/edits/index.ts';
import { describeFrame, type Engine, encodeFrame, framesIn, restoreFiles } from '../../../store/engine/index.ts';
import type { Manifest, Ref } from '../snapshots/manifest.ts';
import { SnapshotReader } from '../snapshots/reader.ts';
import type { Repository } from '../snapshots/repository.ts';

/** A store as a snapshot saved it. */
export interface Copy {
  snapshot: number;
  engine: Engine;
  /** The ids of the edits that its readings already reflect. */
  finished: ReadonlySet<string>;
  /** The `partName` of each chunk and file that was unpacked intact. */
  intact: ReadonlySet<string>;
}

export interface CopyOptions {
  repository: Repository;
  /** Newest first. */
  snapshots: readonly Manifest[];
  site: string;
  recoveryKeys?: readonly EncryptionKey[] | undefined;
  /** An empty folder for temporary files. */
  folder: string;
  open(dataDir: string): Promise<Engine>;
  /** Rejects if the folder has no room for so many more bytes. */
  guard?(bytes: number): Promise<void>;
  warn?(text: string): void;
}

export const partName = (store: string, file: number, chunk = ''): string => `${store} ${file} ${chunk}`;

/**
 * Opens each store of each snapshot in turn, with only the chunks that `isWanted` accepts, so that a small loss needs little disk space.
 * `isWanted` must never accept a chunk that it has refused. A snapshot's damaged parts are skipped with a warning.
 */
export async function* copiesIn(
  options: CopyOptions,
  isWanted: (range: { fromNs: bigint; toNs: bigint }, file: string) => boolean,
): AsyncGenerator<Copy> {
  const [dataDir, unwanted] = [join(options.folder, 'copy'), new Set<string>()];
  for (const manifest of options.snapshots) {
    const warn = (): undefined =>
      void options.warn?.(`a part of snapshot ${manifest.number} is damaged, and was skipped`);
    const get = async (ref: Ref) => (await options.repository.get(ref)) ?? warn();
    const finished = await finishedIn(manifest, options).catch((error: unknown) =>
      codeOf(error) === 'BACKUP_DAMAGED' ? warn() : Promise.reject(error),
    );
    for (const { name, ...store } of manifest.stores) {
      const catalogue = await get(store.catalogue);
      if (catalogue === undefined || finished === undefined) continue;
      const intact = new Set(store.files.flatMap(({ id, isComplete }) => (isComplete ? partName(name, id) : [])));
      const files = store.files.map((file) => ({
        ...file,
        fields: undefined,
        pieces: file.pieces.map((ref) => ({ ...ref, id: file.id })),
      }));
      await restoreFiles(dataDir, { catalogue, days: undefined, files }, async ({ id, ...ref }) => {
        const [file, kept] = [partName(name, id), [] as Uint8Array[]];
        const piece = unwanted.has(file + ref.hash) ? Buffer.alloc(0) : await get(ref);
        if (piece === undefined) return void intact.delete(file);
        for (const [header, packed] of framesIn(piece)) {
          const frame = describeFrame(header);
          if (packed === undefined) intact.delete(file);
          if (packed === undefined || !isWanted(frame, file)) continue;
          intact.add(partName(name, id, frame.chunk));
          kept.push(...encodeFrame(header, packed));
        }
        if (kept.length > 0) await options.guard?.(piece.length);
        else if (intact.has(file)) unwanted.add(file + ref.hash);
        return Buffer.concat(kept);
      });
      const engine = await options.open(dataDir);
      try {
        yield { snapshot: manifest.number, engine, finished, intact };
      } finally {
        await engine.close();
        await rm(dataDir, { recursive: true });
      }
    }
  }
}

/** Reads the snapshot's own edit log, since a wrong clock would misplace the snapshot among the edits. */
async function finishedIn(
  manifest: Manifest,
  { repository, folder, site, recoveryKeys }: CopyOptions,
): Promise<Set<string>> {
  const [frames, path] = [[] as Buffer[], join(folder, 'checkpoint')];
  for await (const record of new SnapshotReader(repository, manifest, {}).records(recoveryKeys))
    if (record.type === 'state') frames.push(Buffer.from(record.data, 'base64'));
  if (frames.length === 0) return new Set();
  await writeProtectedFile(path, Buffer.concat(frames));
  return finishedEdits(site, (await readCheckpoint(path))?.entries ?? []);
}
