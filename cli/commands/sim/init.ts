import { constants, copyFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';

const EXAMPLE = new URL('../../../library/examples/', import.meta.url);

/** Writes the example device, and never overwrites a file. */
export function writeExample({ json, data }: { json: boolean; data: string }, file = 'greenhouse.ts'): number {
  if (!/\.m?ts$/.test(file)) throw new LatticeError('USAGE', '--init writes TypeScript, so the name must end in .ts.');
  try {
    copyFileSync(new URL('greenhouse.ts', EXAMPLE), file, constants.COPYFILE_EXCL);
  } catch (cause) {
    const reason = errnoOf(cause) === 'EEXIST' ? 'it exists. Give another name' : messageOf(cause);
    throw new LatticeError('USAGE', `${file} was not written: ${reason}.`, { cause });
  }
  const run = pasteableCommand(resolve(data))(`sim ${shellQuote(file)}`);
  return printResult(json, { file }, `Wrote ${file}. Try it:\n  ${run} --dry-run\n  ${run} --devices 10 --history 7d`);
}
