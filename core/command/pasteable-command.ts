import { existsSync, realpathSync } from 'node:fs';
import { delimiter, join, relative, resolve } from 'node:path';
import { serviceFolder } from '../files/service-folder.ts';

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

/** In a checkout, replaces `lattice` with the executable's path in the commands that a message suggests. Not for data or JSON. */
export function pasteableText(text: string, invocation: Invocation = process): string {
  if (!invocation.argv[1]?.endsWith('/bin/lattice.js')) return text;
  return text.replace(/(?<=`|[:$|] |sudo |^ +)lattice(?= [a-z[-])/gm, () => pasteableProgram(invocation));
}

/** The user's working directory, which npm leaves for the package's folder. */
const shellDir = ({ env, cwd }: Invocation): string => env['INIT_CWD'] ?? cwd();

function shellPath(path: string, invocation: Invocation): string {
  const below = relative(shellDir(invocation), path);
  return shellQuote(below.startsWith('..') ? path : `./${below}`);
}

export function shellQuote(word: string): string {
  return /^[\w@+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
