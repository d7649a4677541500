import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { LatticeError } from '../../base/errors/index.ts';
import { makePrivateDirectory, writeFileAtomic } from '../../base/files/index.ts';

/*
 * A context is a folder that commands use in place of a data folder. It holds a mesh.json with remote addresses and the user's
 * password, the user's audit key, and the login URL. It holds no site key.
 */

/** The context name that stands for the data folder. */
export const LOCAL = 'local';
export const URL_FILE = 'login-url';

export const configDir = (): string => resolve(process.env['XDG_CONFIG_HOME'] || join(homedir(), '.config'), 'lattice');
const currentPath = (): string => join(configDir(), 'current-context');
export const contextDir = (name: string): string => join(configDir(), 'contexts', name);
export const isContext = (dataDir: string): boolean => existsSync(join(dataDir, URL_FILE));
export const loginUrl = (dataDir: string): string => readFileSync(join(dataDir, URL_FILE), 'utf8').trim();

export function contextNames(): string[] {
  return existsSync(contextDir(''))
    ? readdirSync(contextDir(''))
        .filter((name) => isContext(contextDir(name)))
        .sort()
    : [];
}

export function currentContext(): string {
  return existsSync(currentPath()) ? readFileSync(currentPath(), 'utf8').trim() : LOCAL;
}

export async function setCurrentContext(name: string): Promise<void> {
  await makePrivateDirectory(configDir());
  await writeFileAtomic(currentPath(), `${name}\n`);
}

export function assertContext(name: string): void {
  const names = [LOCAL, ...contextNames()];
  if (names.includes(name)) return;
  throw new LatticeError(
    'USAGE',
    `There is no context ${JSON.stringify(name)}; choose from ${names.join(', ')}, or run \`lattice login URL\`.`,
  );
}
