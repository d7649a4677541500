import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { printResult, table } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { removeMirrored } from '../../../core/base/files/index.ts';
import {
  assertContext,
  contextDir,
  contextNames,
  currentContext,
  LOCAL,
  loginUrl,
  setCurrentContext,
  URL_FILE,
} from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';

interface Options {
  json: boolean;
}

export function listContexts(current: string, options: Options): number {
  const contexts = contextNames().map((name) => {
    const { site, username } = loadEndpoints(contextDir(name));
    return { name, site, url: loginUrl(contextDir(name)), username, isCurrent: name === current };
  });
  const rows = [
    [LOCAL, '', 'the data folder', ''],
    ...contexts.map(({ name, site, url, username }) => [name, site, url, username]),
  ];
  return printResult(
    options.json,
    contexts,
    table(
      ['', 'CONTEXT', 'SITE', 'URL', 'USER'],
      rows.map((row) => [row[0] === current ? '*' : '', ...row]),
    ),
  );
}

export async function switchContext(name: string, options: Options): Promise<number> {
  assertContext(name);
  await setCurrentContext(name);
  return printResult(options.json, { context: name }, `The current context is ${name}.`);
}

export async function logout(name: string, options: Options): Promise<number> {
  if (name === LOCAL) throw new LatticeError('USAGE', 'No login is current; see `lattice context list`.');
  assertContext(name);
  if (currentContext() === name) await setCurrentContext(LOCAL);
  for (const file of ['mesh.json', 'settings.yaml', 'operator.key', 'store-gap.json', URL_FILE])
    await removeMirrored(join(contextDir(name), file));
  // The folder stays if it holds deferred audit entries, for the next login.
  await rmdir(contextDir(name)).catch(() => {});
  return printResult(options.json, { context: name, isRemoved: true }, `Logged out of ${name}.`);
}
