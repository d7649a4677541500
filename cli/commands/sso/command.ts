import { Option } from 'commander';
import { withScope, yesOption } from '../../arguments/account-options.ts';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const SET = 'set https://id.example/realms/farm --client-id lattice --client-secret-stdin';
const ALLOW = 'allow growers --role staff --location Greenhouse';
const examples = (...lines: string[]): string =>
  `\nExamples:${lines.map((line) => `\n  $ lattice sso ${line}`).join('')}`;

export function addSsoCommands(program: Command): void {
  const sso = program.command('sso').description('log in to the console through an OpenID Connect provider');
  sso.details(examples(SET, ALLOW));
  const command = (usage: string, description: string, example: string) =>
    meshOptions(sso.command(usage)).description(description).details(examples(example));
  command('show', 'show the provider, the redirect URI, the groups, and recent logins and errors', 'show').run(
    async (options) => (await load()).show(options),
  );
  command('set <issuer>', 'check and set the provider', SET)
    .requiredOption('--client-id <id>', 'the id under which the provider knows this site')
    .option('--client-secret-stdin', 'read the secret from standard input, or prompt (default: a public client)', false)
    .option('--name <text>', 'the login page says "Log in with" this', 'single sign-on')
    .option('--groups-claim <name>', "the claim that lists a person's groups", 'groups')
    .run(async (options, issuer) => (await load()).set(issuer, options));
  withScope(command('allow <group>', 'let a group log in, or replace its role and scope', ALLOW))
    .addOption(
      new Option('--role <role>', "its members' role (default: reader)").choices(['reader', 'staff', 'operator']),
    )
    .run(async (options, group) => (await load()).allow(group, options));
  command('disallow <group>', "end a group's access at once", 'disallow growers').run(async (options, group) =>
    (await load()).disallow(group, options),
  );
  command('readmit <user>', 'let a removed user log in again', 'readmit grower@sso').run(async (options, user) =>
    (await load()).readmit(user, options),
  );
  command('remove', 'remove the provider, its groups and its users', 'remove --yes')
    .addOption(yesOption())
    .run(async (options) => (await load()).remove(options));
}

const load = () => import('./sso.ts');
