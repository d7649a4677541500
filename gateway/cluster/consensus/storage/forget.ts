import { join } from 'node:path';
import type { LogFs } from '../../../../core/base/wal/index.ts';
import type { NodeId } from '../raft/index.ts';
import { SNAPSHOT_FILES } from './snapshot-file.ts';

export const LOG_FOLDER = 'log';
/** Holds the most recently discarded storage, in case an operator finds that it was the last copy. */
export const FORMER_FOLDER = 'former';
/** Marker file that exists while the storage is being moved, so that a crash midway is not mistaken for damage. */
const MARK = 'forgetting';
/**
 * Records the id under which this member was removed. It must never use that id or an earlier one again, even if a peer has not
 * learned of the removal, because its acknowledged entries are gone.
 */
const TAKEN_OUT_FILE = 'taken-out';

/** This file marks Raft storage that was found to be an older copy, such as a backup. The storage counts as damaged until replaced. */
const ROLLED_BACK_FILE = 'rolled-back';

export async function markRolledBack(directory: string, fs: LogFs): Promise<void> {
  await writeSmall(fs, join(directory, ROLLED_BACK_FILE), '');
  await fs.syncDirectory(directory);
}

export async function isRolledBack(directory: string, fs: LogFs): Promise<boolean> {
  return (await fs.readDirectory(directory)).includes(ROLLED_BACK_FILE);
}

export async function unmarkRolledBack(directory: string, fs: LogFs): Promise<void> {
  if (await isRolledBack(directory, fs)) await fs.unlink(join(directory, ROLLED_BACK_FILE));
}

/** Moves a removed member's storage to `former`. */
export async function forgetRaftStorage(directory: string, id: NodeId, fs: LogFs): Promise<void> {
  // Resume an interrupted run without deleting the files already moved.
  if ((await fs.readDirectory(directory)).includes(MARK)) return finishForgetting(directory, fs);
  const former = join(directory, FORMER_FOLDER);
  await fs.makeDirectory(former);
  for (const name of await fs.readDirectory(former)) await fs.unlink(join(former, name));
  await writeSmall(fs, join(directory, TAKEN_OUT_FILE), String(id));
  await writeSmall(fs, join(directory, MARK), '');
  await fs.syncDirectory(directory);
  await finishForgetting(directory, fs);
}

/** Completes a move of the Raft storage to `former` that forgetRaftStorage began; does nothing if none is in progress. */
export async function finishForgetting(directory: string, fs: LogFs): Promise<void> {
  const names = await fs.readDirectory(directory);
  if (!names.includes(MARK)) return;
  const former = join(directory, FORMER_FOLDER);
  const log = join(directory, LOG_FOLDER);
  if (names.includes(LOG_FOLDER)) {
    for (const name of await fs.readDirectory(log)) await fs.rename(join(log, name), join(former, name));
    await fs.syncDirectory(log);
  }
  for (const name of SNAPSHOT_FILES)
    if (names.includes(name)) await fs.rename(join(directory, name), join(former, name));
  await unmarkRolledBack(directory, fs);
  await fs.syncDirectory(directory);
  await fs.unlink(join(directory, MARK));
  // Sync the marker's removal, or a power cut could bring the marker back after a new log exists.
  await fs.syncDirectory(directory);
}

/** The id under which this member was last removed, if any. */
export async function readFormerId(directory: string, fs: LogFs): Promise<NodeId | undefined> {
  if (!(await fs.readDirectory(directory)).includes(TAKEN_OUT_FILE)) return undefined;
  const file = await fs.open(join(directory, TAKEN_OUT_FILE), 'existing');
  try {
    const text = Buffer.alloc(await file.size());
    await file.pread(text, 0);
    return Number(text.toString());
  } finally {
    await file.close();
  }
}

async function writeSmall(fs: LogFs, path: string, text: string): Promise<void> {
  const file = await fs.open(path, 'create');
  try {
    await file.truncate(0);
    await file.writev([Buffer.from(text)], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
}
