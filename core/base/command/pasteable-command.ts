import { existsSync, realpathSync } from 'node:fs';
import { delimiter, join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { Command } from 'commander';
import { serviceFolder } from '../files/service-folder.ts';
import { shellQuote } from './shell-quote.ts';

export { shellQuote };

interface Invocation {
  argv: readonly string[];
  env: NodeJS.ProcessEnv;
  cwd(): string;
}

/** Formats hints that work when pasted into the user's shell, also without `lattice` on PATH and with another data folder. */
export function pasteableCommand(dataDir: string, invocation: Invocation = process): (args: string) => string {
  if (dataDir === serviceFolder()) return (args) => `sudo lattice ${args}`;
  const lattice = pasteableProgram(invocation);
  const isDefault = dataDir === resolve(shellDir(invocation), serviceFolder() ?? '.lattice');
  const data = isDefault ? '' : ` --data ${shellPath(dataDir, invocation)}`;
  return (args) => `${lattice} ${args}${data}`;
}

/** `lattice` if that runs this program in the user's shell, or else the program's path. */
export function pasteableProgram(invocation: Invocation = process): string {
  const { argv, env } = invocation;
  // npm adds folders to PATH that the user's shell does not have.
  const folders = (env['PATH'] ?? '').split(delimiter).filter((folder) => !folder.endsWith('node_modules/.bin'));
  const onPath = folders.map((folder) => join(folder, 'lattice')).find((file) => existsSync(file));
  const program = argv[1] ?? '';
  const isOnPath = onPath !== undefined && existsSync(program) && realpathSync(onPath) === realpathSync(program);
  if (isOnPath || env['LATTICE_SERVICE_DATA']) return 'lattice';
  return `${/(\.ts|\/dist\/lattice\.js)$/.test(program) ? 'node ' : ''}${shellPath(program, invocation)}`;
}

/** Set by the CLI. Its commands distinguish a hint from text about a device or rule named "lattice". */
export const commandTree: { root?: Command } = {};

/** In a checkout, gives the commands that a message suggests the executable's path and this run's --data. Not for data or JSON. */
export function pasteableText(text: string, invocation: Invocation = process): string {
  const [, program = '', ...args] = invocation.argv;
  if (!program.endsWith('/bin/lattice.js') || program.includes('/node_modules/')) return text;
  const lattice = pasteableProgram(invocation);
  if (lattice === 'lattice') return text;
  const { data } = parseArgs({ args, options: { data: { type: 'string' } }, strict: false }).values;
  return text.replace(/(?<=`|[:$|] |sudo |^ +)lattice ([a-z-]+(?: [a-z-]+)*|\[options)/gm, (hint, rest: string) => {
    const words = rest.split(' ');
    let [command, depth] = [commandTree.root, 0];
    for (const word of words) {
      const next = command?.commands.find((each) => each.name() === word);
      if (next === undefined) break;
      [command, depth] = [next, depth + 1];
    }
    if (depth === 0 && !/^(--|\[)/.test(rest)) return hint;
    if (typeof data === 'string' && command?.options.some(({ long }) => long === '--data'))
      words.splice(depth, 0, '--data', shellPath(resolve(invocation.cwd(), data), invocation));
    return [lattice, ...words].join(' ');
  });
}

/** The user's working directory, which npm leaves for the package's folder. */
const shellDir = ({ env, cwd }: Invocation): string => env['INIT_CWD'] ?? cwd();

function shellPath(path: string, invocation: Invocation): string {
  const below = relative(shellDir(invocation), path);
  return shellQuote(below.startsWith('..') ? path : `./${below}`);
}
