import { type FileHandle, open, unlink } from 'node:fs/promises';
import { dirname, join, parse } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { syncDirectory } from '../../../core/base/files/index.ts';
import { loginsCsv } from '../../../core/operations/device-batches.text.ts';
import type { DeviceLogin } from '../../../core/operations/device-batches.ts';

/** Creates `logins.csv`, or else `logins-2.csv` and so on. Throws USAGE. */
async function create(wanted: string): Promise<{ path: string; file: FileHandle }> {
  if (wanted === '-' || /^$|[\\/]$/.test(wanted)) throw new LatticeError('USAGE', '--logins takes the name of a file.');
  const { dir, name, ext } = parse(wanted);
  for (let copy = 1; ; copy++) {
    const path = copy === 1 ? wanted : join(dir, `${name}-${copy}${ext}`);
    try {
      return { path, file: await open(path, 'wx', 0o600) };
    } catch (cause) {
      if (errnoOf(cause) !== 'EEXIST') throw new LatticeError('USAGE', `--logins: ${messageOf(cause)}.`, { cause });
    }
  }
}

/** Opens a new private file, and runs `work`, whose `save` is durable. Resolves with the file's path, unless nothing was saved. */
export async function withLoginFile(
  wanted: string | undefined,
  work: (save: (logins: DeviceLogin[]) => Promise<void>) => Promise<void>,
): Promise<string | undefined> {
  const { path, file } = await create(wanted ?? 'logins.csv');
  let saved = 0;
  try {
    await syncDirectory(dirname(path));
    await work(async (logins) => {
      if (logins.length === 0) return;
      await file.appendFile(loginsCsv(logins, saved === 0));
      await file.datasync();
      saved += logins.length;
    });
  } catch (error) {
    const kept = saved > 0 ? ` Keep ${path}, which has the logins so far.` : '';
    io().stderr.write(`Not finished; repeat the command.${kept}\n`);
    throw error;
  } finally {
    await file.close();
    if (saved === 0) await unlink(path);
  }
  return saved > 0 ? path : undefined;
}
