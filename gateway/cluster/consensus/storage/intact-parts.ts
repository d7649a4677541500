import { join } from 'node:path';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { nodeLogFs } from '../../../../core/base/wal/index.ts';
import type { Entry, Snapshot } from '../raft/index.ts';
import { FailStopFs } from './fail-stop-fs.ts';
import { FORMER_FOLDER, isRolledBack, LOG_FOLDER, unmarkRolledBack } from './forget.ts';
import { openRaftLog, type RaftStorageDeps } from './raft-storage.ts';
import { decodeRecord, encodeRecord } from './records.ts';
import { loadSnapshot, SNAPSHOT_FILES, writeSnapshotFiles } from './snapshot-file.ts';

const READ_BYTES = 4 * 1024 * 1024;

/** The intact parts of a damaged storage. A member must not vote or acknowledge based on them. */
export interface IntactParts {
  snapshot: Snapshot | undefined;
  /** The entries after the snapshot, in order, with gaps where records are lost. */
  entries: Entry[];
  /** The highest term found. */
  term: number;
  /** Whether entries after the last one may be lost. */
  mayLackTail: boolean;
}

/** Reads the snapshot and log entries that survive in a damaged storage. Rejects with the disk's errors. */
export async function readIntactParts(
  directory: string,
  { clock, fs = nodeLogFs }: RaftStorageDeps,
): Promise<IntactParts> {
  const failStop = new FailStopFs(fs);
  const log = await openRaftLog(directory, { clock, fs: failStop });
  try {
    const snapshot = await loadSnapshot(fs, directory).catch((error: unknown) => {
      if (codeOf(error) !== 'RAFT_STORAGE_DAMAGED') throw error;
      return undefined;
    });
    const { index: covered = 0, term: snapshotTerm = 0 } = snapshot?.metadata ?? {};
    const entries: Entry[] = [];
    let term = snapshotTerm;
    let end = 0;
    for (let read = await log.read(end, READ_BYTES); read.length > 0; read = await log.read(end, READ_BYTES)) {
      for (const { position, payload } of read) {
        const record = decodeRecord(payload);
        term = Math.max(term, record.hardState.term);
        if (record.resetTo !== undefined) entries.length = 0;
        for (const entry of record.entries) {
          while ((entries.at(-1)?.index ?? 0) >= entry.index) entries.pop();
          entries.push(entry);
        }
        end = position + 1;
      }
    }
    if (failStop.failure !== undefined) throw failStop.failure;
    const mayLackTail = end === 0 || end < log.durablePosition || (await isRolledBack(directory, failStop));
    return { snapshot, entries: entries.filter(({ index }) => index > covered), term, mayLackTail };
  } finally {
    await log.close();
  }
}

/**
 * Replaces a damaged storage with a snapshot newer than all its entries, and keeps the old files in `former`. If interrupted, the
 * storage opens either as that snapshot, or as damaged with no further loss.
 */
export async function replaceRaftStorage(directory: string, snapshot: Snapshot, deps: RaftStorageDeps): Promise<void> {
  const { fs = nodeLogFs } = deps;
  const [former, logFolder] = [join(directory, FORMER_FOLDER), join(directory, LOG_FOLDER)];
  await fs.makeDirectory(former);
  for (const name of await fs.readDirectory(former)) await fs.unlink(join(former, name));
  if ((await loadSnapshot(fs, directory).catch(codeOf)) === 'RAFT_STORAGE_DAMAGED') {
    const names = (await fs.readDirectory(directory)).filter((name) => SNAPSHOT_FILES.includes(name));
    for (const name of names) await fs.rename(join(directory, name), join(former, name));
  }
  await writeSnapshotFiles(fs, directory, snapshot);
  for (const name of await fs.readDirectory(logFolder)) await fs.rename(join(logFolder, name), join(former, name));
  await fs.syncDirectory(logFolder);
  const { term, index: commit } = snapshot.metadata;
  const log = await openRaftLog(directory, deps);
  try {
    await log.append(encodeRecord({ hardState: { term, vote: 0, commit }, resetTo: commit, entries: [] }));
    await unmarkRolledBack(directory, fs);
  } finally {
    await log.close();
  }
}
