import { type Command, Option } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';
import type { Entered } from './lock-out.ts';

function define(parent: Command, usage: string, description: string, help: string): Command {
  const command = parent.command(usage).description(description);
  return command.addOption(dataOption()).addOption(jsonOption()).addHelpText('after', `\n${help}`);
}

const yesOption = (): Option => new Option('--yes', 'do not ask for confirmation').default(false);

function withPassword(command: Command): Command {
  return command
    .addOption(
      new Option('--password <text>', 'the password, 8 to 256 characters (default: generate one)').conflicts(
        'passwordStdin',
      ),
    )
    .option('--password-stdin', 'read the password from standard input, or prompt for it', false);
}

export function addDeviceAccountCommands(device: Command, entered: Entered): void {
  define(
    device,
    'add <name>',
    'create MQTT credentials for a device',
    `Prints the broker URL, username, password and topic to enter in the firmware. Any client id works.

Examples:
  $ lattice device add kitchen
  $ lattice device add kitchen --json`,
  ).action(run(async (options, name) => (await import('./device-accounts.ts')).deviceAdd(name, options, entered)));
  define(
    device,
    'list',
    'list registered devices and those that have published',
    'Example:\n  $ lattice device list',
  ).action(run(async (options) => (await import('./device-list.ts')).deviceList(options)));
  define(
    device,
    'show <name>',
    "show a device's account and latest values",
    'Example:\n  $ lattice device show kitchen',
  ).action(run(async (options, name) => (await import('./device-list.ts')).deviceShow(name, options)));
  define(
    device,
    'rotate <name>',
    'issue a new password and revoke the earlier ones',
    'The device is disconnected; its persistent session is kept.\n\nExample:\n  $ lattice device rotate kitchen',
  ).action(run(async (options, name) => (await import('./device-accounts.ts')).deviceRotate(name, options, entered)));
  define(
    device,
    'remove <name>',
    "revoke a device's access and clear its live state",
    `Closes its connections and deletes its sessions, retained messages and Home Assistant discovery.
Its history and its shadow are kept.

Example:
  $ lattice device remove kitchen --yes`,
  )
    .addOption(yesOption())
    .action(run(async (options, name) => (await import('./device-accounts.ts')).deviceRemove(name, options, entered)));
}

export function addUserCommands(program: Command, entered: Entered): void {
  const user = program.command('user').description('manage the accounts of people, dashboards and integrations');
  withPassword(
    define(
      user,
      'add <name>',
      'create a user',
      `The account works at once for MQTT, the console, the store and the gateway API.

Examples:
  $ lattice user add grafana
  $ lattice user add node-red --role operator --password-stdin < password.txt`,
    ),
  )
    .addOption(
      new Option('--role <role>', 'read-only or full access').choices(['reader', 'operator']).default('reader'),
    )
    .action(run(async (options, name) => (await import('./users.ts')).userAdd(name, options, entered)));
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
  ).action(run(async (options, name) => (await import('./users.ts')).userPasswd(name, options, entered)));
  define(
    user,
    'remove <name>',
    'delete a user and close its connections',
    'Example:\n  $ lattice user remove grafana --yes',
  )
    .addOption(yesOption())
    .action(run(async (options, name) => (await import('./users.ts')).userRemove(name, options, entered)));
}
