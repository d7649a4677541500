import { type Command, Option } from 'commander';
import { run } from '../../../core/command/options.ts';
import { define, defineAcl, withGrants, yesOption } from '../../arguments/account-options.ts';
import type { Audited } from '../device/lock-out.ts';

function withPassword(command: Command): Command {
  return command
    .addOption(
      new Option('--password <text>', 'the password, 8 to 256 characters (default: generate one)').conflicts(
        'passwordStdin',
      ),
    )
    .option('--password-stdin', 'read the password from standard input, or prompt for it', false);
}

export function addUserCommands(program: Command, audited: Audited): void {
  const user = program.command('user').description('manage user and integration accounts');
  withPassword(
    withGrants(
      define(
        user,
        'add <name>',
        'create a user',
        `A reader (read-only) or operator (full access) can use MQTT, the console, the store and the gateway API.
A client can use only MQTT, and only the topics granted to it.

Examples:
  $ lattice user add grafana
  $ lattice user add node-red --role operator --password-stdin < password.txt
  $ lattice user add display --subscribe 'tele/+/SENSOR'`,
      ),
    ),
  )
    .addOption(
      new Option('--role <role>', 'reader by default, or client with --subscribe').choices([
        'reader',
        'operator',
        'client',
      ]),
    )
    .action(run(async (options, name) => (await import('./users.ts')).userAdd(name, options, audited)));
  define(
    user,
    'import <password-file>',
    "import users from Mosquitto's password and ACL files",
    `The users keep their passwords and get the role client (MQTT only). Importing again updates them.

Examples:
  $ lattice user import /etc/mosquitto/passwd --acl /etc/mosquitto/acl --dry-run
  $ lattice user import /etc/mosquitto/passwd --acl /etc/mosquitto/acl`,
  )
    .option('--acl <file>', 'the acl_file (default: allow every topic except control topics)')
    .option('--skip-existing', 'skip names that are in use, instead of failing', false)
    .option('--dry-run', 'show the result without changing anything', false)
    .action(run(async (options, file) => (await import('./import.ts')).userImport(file, options, audited)));
  defineAcl(user, 'node-red').action(
    run(async (options, name) => (await import('./users.ts')).userAcl(name, options, audited)),
  );
  user
    .command('hash')
    .description('hash a password for `accounts` in a hand-written configuration')
    .addHelpText(
      'after',
      '\nPrompts for the password, or reads it from standard input.\n\nExample:\n  $ lattice user hash',
    )
    .action(run(async () => (await import('./users.ts')).userHash()));
  define(user, 'list', 'list users and their roles', 'Example:\n  $ lattice user list').action(
    run(async (options) => (await import('./users.ts')).userList(options)),
  );
  withPassword(
    define(
      user,
      'passwd <name>',
      "change a user's password and close its connections",
      'Example:\n  $ lattice user passwd operator',
    ),
  ).action(run(async (options, name) => (await import('./users.ts')).userPasswd(name, options, audited)));
  define(
    user,
    'remove <name>',
    'delete a user and close its connections',
    'Example:\n  $ lattice user remove grafana --yes',
  )
    .addOption(yesOption())
    .action(run(async (options, name) => (await import('./users.ts')).userRemove(name, options, audited)));
}
