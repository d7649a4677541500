import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import {
  isRefusedData,
  loadMirrored,
  makePrivateDirectory,
  syncDirectory,
  writeMirrored,
  writeProtectedFile,
} from '../../core/base/files/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { type LogOptions, openLog } from '../../core/base/wal/index.ts';
import { CHECKPOINT, readCheckpoint, replayJournal } from '../persistence/journal/index.ts';
import { BrokerState, type StateLimits } from '../persistence/state/index.ts';
import type { CopyDisk, CopyFiles, CopyLabel } from './types.ts';

export interface CopyFolderOptions {
  directory: string;
  journal: Omit<LogOptions, 'directory'>;
  bounds: StateLimits;
  clock: Clock;
  log: Logger;
}

const LABEL = 'copy.json';

/** Each copy is a subfolder with a journal and a checkpoint in a broker's formats. One without a checkpoint is incomplete. */
export async function openCopyFolder(options: CopyFolderOptions): Promise<CopyDisk> {
  const { directory, log } = options;
  const found: CopyFiles[] = [];
  for (const name of existsSync(directory) ? await readdir(directory) : []) {
    const path = join(directory, name);
    try {
      const label = await loadMirrored<CopyLabel>(join(path, LABEL), (text) => JSON.parse(`${text}`), {
        isPlain: true,
      });
      if (label !== undefined && existsSync(join(path, CHECKPOINT)))
        found.push(await openFiles(path, label, 0, options));
      else await rm(path, { recursive: true, force: true });
    } catch (error) {
      if (isRefusedData(error)) throw error;
      log.error({ path, reason: messageOf(error) }, "ignoring an unreadable copy of another broker's journal");
    }
  }
  const create = async (label: CopyLabel, from: number): Promise<CopyFiles> => {
    await makePrivateDirectory(directory);
    const path = await mkdtemp(join(directory, `${label.origin}-`));
    try {
      for (const parent of [directory, join(directory, '..')]) await syncDirectory(parent);
      await saveLabel(path, label);
      return await openFiles(path, label, from, options);
    } catch (error) {
      await rm(path, { recursive: true, force: true });
      throw error;
    }
  };
  return { found, create };
}

function saveLabel(path: string, label: CopyLabel): Promise<void> {
  return writeMirrored(join(path, LABEL), `${JSON.stringify({ version: 1, ...label })}\n`, { isPlain: true });
}

async function openFiles(path: string, label: CopyLabel, from: number, options: CopyFolderOptions): Promise<CopyFiles> {
  const { journal, bounds, clock } = options;
  const checkpoint = join(path, CHECKPOINT);
  const log = await openLog({ ...journal, directory: join(path, 'journal'), startPosition: from }, { clock });
  const files: CopyFiles = {
    label,
    log,
    hasCheckpoint: existsSync(checkpoint),
    saveLabel: () => saveLabel(path, files.label),
    saveCheckpoint: (chunks) => writeProtectedFile(checkpoint, chunks),
    async replay() {
      const state = new BrokerState(label.origin, bounds);
      if ((await readCheckpoint(path, state)) !== 'loaded')
        throw new LatticeError('DATA_DAMAGED', `${checkpoint} is damaged.`);
      await replayJournal(state, log);
      state.feed.forgetMarksBelow(log.firstPosition);
      return state;
    },
    async delete() {
      await log.close().catch(() => {});
      // The checkpoint goes first, so that a crash leaves an incomplete copy.
      for (const each of [checkpoint, path]) await rm(each, { recursive: true, force: true });
    },
  };
  return files;
}
