import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const load = () => import('./secret.ts');
const EXAMPLES = `
Examples:
  $ lattice secret set API_KEY --profile hive
  $ lattice secret set TLS_KEY --device hive-7 < hive-7.pem
  $ lattice secret list --device hive-7
  $ lattice secret remove API_KEY --profile hive`;

export function addSecretCommands(program: Command): void {
  const secret = program.command('secret').description("manage the secrets of devices' programs").details(EXAMPLES);
  const owned = (name: string) =>
    meshOptions(secret.command(name))
      .argument('<name>', 'as the program declares it in `secrets`')
      .option('--device <name>', 'the device that gets it')
      .option('--profile <name>', 'the profile whose devices get it');
  owned('set')
    .description('set or replace a secret')
    .details(`
Prompts for the value, or reads it from standard input. It cannot be read back. A running program that declares it
starts again with the new value. Recorded in the audit log, without the value.
${EXAMPLES}`)
    .run(async (options, name) => (await load()).setSecret(name, options));
  meshOptions(secret.command('list'))
    .description('list the secrets, without their values')
    .option('--device <name>', 'only those that this device gets')
    .details(EXAMPLES)
    .run(async (options) => (await load()).listSecrets(options));
  owned('remove')
    .description('remove a secret')
    .details(`\nDevices delete it now, or when they next connect. Recorded in the audit log.\n${EXAMPLES}`)
    .run(async (options, name) => (await load()).removeSecret(name, options));
}
