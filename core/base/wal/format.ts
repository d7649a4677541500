import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { checkFileFormat, type FormatCheck, onlyFormatErrors } from '../files/index.ts';
import { cursorOfName, unknownCursorFormat } from './cursor.ts';
import { END_MARK_FILE, unknownEndMarkFormat } from './end-mark.ts';
import { nodeLogFs } from './node-fs.ts';
import { checkSegments } from './recovery.ts';

/**
 * Checks the files of a log without writing, and with `checkRecord` its records too. To read a large log only once, open it
 * before anything else and pass `checkRecord` to openLog instead. Rejects with FORMAT_UNSUPPORTED.
 */
export function checkLogFormat(directory: string, checkRecord?: FormatCheck): Promise<void> {
  return onlyFormatErrors(async () => {
    await checkFileFormat(join(directory, END_MARK_FILE), unknownEndMarkFormat);
    for (const name of await readdir(directory)) {
      if (cursorOfName(name) !== undefined) await checkFileFormat(join(directory, name), unknownCursorFormat);
    }
    await checkSegments(nodeLogFs, directory, checkRecord);
  });
}
