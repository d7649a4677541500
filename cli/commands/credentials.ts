import { resolve } from 'node:path';
import { printResult } from '../../core/base/command/output.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { meshOptions } from '../arguments/common-options.ts';
import type { Command } from '../arguments/lattice-command.ts';

export function addCredentialsCommand(program: Command): void {
  meshOptions(program.command('credentials'))
    .description('print a new login link to the console, and the passwords of operator and reader')
    .details(`
Run it on a node. The link works for an hour, and not after a restart.

Examples:
  $ lattice credentials
  $ docker exec lattice lattice credentials`)
    .run(printCredentials);
}

async function printCredentials({ data, json }: { data: string; json: boolean }): Promise<number> {
  const mesh = await import('../../core/site/local-mesh/index.ts');
  const { loginText } = await import('../views/banner.ts');
  const [endpoints, secrets] = [mesh.loadEndpoints(resolve(data)), mesh.readSecrets(resolve(data))];
  if (secrets === undefined) throw new LatticeError('USAGE', `${data} has no site key. Run this command on a node.`);
  const login = {
    console: mesh.loginLink(mesh.consoleOrigin(endpoints) ?? '', secrets),
    ...mesh.credentialsOf(secrets),
  };
  return printResult(json, login, loginText({ ...endpoints, ...login }));
}
