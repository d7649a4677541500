import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Command as Commander } from 'commander';
import { Option } from 'commander';
import { io } from '../../../core/base/command/io.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { assertContext, contextDir, currentContext, LOCAL } from '../../../core/site/local-mesh/contexts.ts';
import { jsonOption } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

/** Commands whose --data is always a local folder. */
const LOCAL_COMMANDS = [
  'up',
  'serve',
  'credentials',
  'restore',
  'config',
  'service',
  'chaos',
  'site separate',
  'key rotate-server',
  'key reset',
];

export function addLoginCommands(program: Command): void {
  program
    .option(
      '--context <name>',
      'site to use, as saved by `lattice login` (default: LATTICE_CONTEXT, else the current context)',
    )
    .hook('preAction', applyContext);
  program
    .command('login <url>')
    .description('log in to a site, so that commands work from this machine')
    .option('--username <name>', 'user (default: LATTICE_USERNAME, else operator)')
    .addOption(
      new Option('--password <text>', 'password (default: LATTICE_PASSWORD, else prompt)').conflicts('passwordStdin'),
    )
    .option('--password-stdin', 'read the password from standard input', false)
    .option('--ca-file <file>', 'CA to verify the site with, from `lattice ca export` (default: trust it on first use)')
    .option(
      '--unencrypted',
      'allow http:// to another machine if its port has no TLS, as on a hand-written site',
      false,
    )
    .option('--name <context>', 'name of the saved context (default: the host and port)')
    .addOption(jsonOption())
    .details(`
The URL is that of any gateway or console; a host alone means port 8181. Another machine is reached over TLS, also with
http://. The context is saved in ~/.config/lattice and becomes the current one. Commands use it unless
they are given --data or --context.

Examples:
  $ lattice login 192.168.1.10
  $ lattice login https://barn.local:8080 --ca-file ca.pem --name barn --username ada --password-stdin < password.txt`)
    .run(async (options, url) =>
      (await import('./login.ts')).login(url, { name: program.opts()['context'], ...options }),
    );
  program
    .command('logout [context]')
    .description('delete a saved login (default: the current one)')
    .addOption(jsonOption())
    .details('\nExample:\n  $ lattice logout barn')
    .run(async (options, name) =>
      (await import('./contexts.ts')).logout(name ?? chosenContext(program) ?? currentContext(), options),
    );
  const context = program.command('context').description('list saved logins, or switch between them');
  context
    .command('list', { isDefault: true })
    .description('list saved logins')
    .addOption(jsonOption())
    .details('\nExample:\n  $ lattice context list')
    .run(async (options) =>
      (await import('./contexts.ts')).listContexts(chosenContext(program) ?? currentContext(), options),
    );
  context
    .command('use <name>')
    .description('set the current context; `local` means the data folder')
    .addOption(jsonOption())
    .details('\nExamples:\n  $ lattice context use barn\n  $ lattice context use local')
    .run(async (options, name) => (await import('./contexts.ts')).switchContext(name, options));
}

export function followsContext(command: Commander): boolean {
  let top = command;
  while (top.parent?.parent) top = top.parent;
  const isLocal = [top.name(), `${top.name()} ${command.name()}`].some((name) => LOCAL_COMMANDS.includes(name));
  return !isLocal && command.options.some(({ long }) => long === '--data');
}

function chosenContext(program: Commander): string | undefined {
  return program.opts()['context'] ?? (process.env['LATTICE_CONTEXT'] || undefined);
}

/** Points --data at the context's folder. Throws USAGE. */
async function applyContext(program: Commander, command: Commander): Promise<void> {
  const source = command.getOptionValueSource('data');
  if (source === undefined) return;
  if (source !== 'default' || !followsContext(command)) {
    if ((program.opts()['context'] ?? LOCAL) === LOCAL) return;
    throw new LatticeError(
      'USAGE',
      followsContext(command)
        ? 'Give either --data or --context.'
        : 'This command works on a local data folder and takes no --context.',
    );
  }
  const name = chosenContext(program) ?? currentContext();
  if (name === LOCAL) return;
  assertContext(name);
  const folder = command.getOptionValue('data');
  if (chosenContext(program) === undefined && existsSync(join(folder, 'mesh.json'))) {
    io().stderr.write(`Using the context ${name}. For the mesh in ${folder}, add --context local.\n`);
  }
  command.setOptionValue('data', contextDir(name));
  await (await import('../../clients/discovery.ts')).refreshContext(contextDir(name));
}
