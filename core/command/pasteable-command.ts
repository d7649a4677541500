import { existsSync, realpathSync } from 'node:fs';
import { delimiter, join, relative, resolve } from 'node:path';
import { serviceFolder } from '../files/service-folder.ts';

interface Invocation {
  argv: readonly string[];
  env: NodeJS.ProcessEnv;
  cwd(): string;
}

/** Formats hints that work when pasted into the user's shell, also without `lattice` on PATH and with another data folder. */
export function pasteableCommand(dataDir: string, { argv, env, cwd }: Invocation = process): (args: string) => string {
  if (dataDir === serviceFolder()) return (args) => `sudo lattice ${args}`;
  // npm changes to the package's folder, and adds folders to PATH that the user's shell does not have.
  const shellDir = env['INIT_CWD'] ?? cwd();
  const folders = (env['PATH'] ?? '').split(delimiter).filter((folder) => !folder.endsWith('node_modules/.bin'));
  const onPath = folders.map((folder) => join(folder, 'lattice')).find((file) => existsSync(file));
  const shellPath = (path: string): string => {
    const below = relative(shellDir, path);
    return shellQuote(below.startsWith('..') ? path : `./${below}`);
  };
  const program = argv[1] ?? '';
  const isOnPath = onPath !== undefined && existsSync(program) && realpathSync(onPath) === realpathSync(program);
  const lattice =
    isOnPath || env['LATTICE_SERVICE_DATA']
      ? 'lattice'
      : `${program.endsWith('.ts') ? 'node ' : ''}${shellPath(program)}`;
  const data = dataDir === resolve(shellDir, serviceFolder() ?? '.lattice') ? '' : ` --data ${shellPath(dataDir)}`;
  return (args) => `${lattice} ${args}${data}`;
}

export function shellQuote(word: string): string {
  return /^[\w@+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
