import { Option } from 'commander';
import { defineAcl, prefixOption, withGrants, withScope, yesOption } from '../../arguments/account-options.ts';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const ROLES = ['reader', 'staff', 'operator', 'client'];
const BRIDGE = "another broker's bridge uses this login: its devices get no prefix, unless a local one has the name";

function withPassword(command: Command): Command {
  return command
    .addOption(
      new Option('--password <text>', 'the password, 8 to 256 characters (default: generate one)').conflicts(
        'passwordStdin',
      ),
    )
    .option('--password-stdin', 'read the password from standard input, or prompt for it', false)
    .option('--all-urls', 'also print the CA and the MQTT, WebSocket and HTTP API addresses, for your own program');
}

export function addUserCommands(program: Command): void {
  const user = program.command('user').description('manage user and integration accounts');
  withPassword(withGrants(withScope(meshOptions(user.command('add <name>')))))
    .description('create a user')
    .details(`
A reader (read-only) or operator (full access) can use MQTT, the console, the store and the gateway API.
Staff are readers who can also switch, and acknowledge and silence alerts.
A client can use only MQTT, and only the topics granted to it.

Examples:
  $ lattice user add grafana
  $ lattice user add grower --role staff --location Greenhouse --device 'weather-*'
  $ lattice user add shopkeeper --site shop
  $ lattice user add node-red --role operator --password-stdin < password.txt
  $ lattice user add old-broker --role client --bridge --publish 'mesh/v1/#'
  $ lattice user add display --subscribe 'tele/+/SENSOR'
  $ lattice user add backend --prefix orchard/ --all-urls --json`)
    .addOption(prefixOption())
    .option('--bridge', BRIDGE)
    .addOption(new Option('--role <role>', 'reader by default, or client with --subscribe').choices(ROLES))
    .run(async (options, name) => (await import('./users.ts')).userAdd(name, options));
  withScope(meshOptions(user.command('set <name>')))
    .description("change a user's role, or the devices that the user sees")
    .details(`
--location, --device and --site replace the earlier ones. The change also applies to open connections.

Examples:
  $ lattice user set grower --role reader
  $ lattice user set grower --location Greenhouse --location 'Cold room'
  $ lattice user set grower --all-devices`)
    .addOption(new Option('--all-devices', 'remove the limit').conflicts(['location', 'device', 'site']))
    .option('--bridge', BRIDGE)
    .option('--no-bridge', 'undo --bridge')
    .addOption(new Option('--role <role>', 'the new role').choices(ROLES))
    .run(async (options, name) => (await import('./users.ts')).userSet(name, options));
  withScope(meshOptions(user.command('invite <name>')))
    .description('print a link with which a person chooses a password')
    .details(`
The link works once, within 7 days. Inviting the same name again replaces it.

Examples:
  $ lattice user invite grower --role staff --location Greenhouse
  $ lattice user invite grower --withdraw`)
    .addOption(
      new Option('--role <role>', "the user's role (default: reader)").choices(['reader', 'staff', 'operator']),
    )
    .addOption(new Option('--withdraw', 'revoke the link').conflicts(['role', 'location', 'device', 'site']))
    .run(async (options, name) => (await import('./invite.ts')).userInvite(name, options));
  meshOptions(user.command('import <password-file>'))
    .description("import users from Mosquitto's password and ACL files")
    .details(`
The users keep their passwords and get the role client (MQTT only). Importing again updates them.

Examples:
  $ lattice user import /etc/mosquitto/passwd --acl /etc/mosquitto/acl --dry-run
  $ lattice user import /etc/mosquitto/passwd --acl /etc/mosquitto/acl`)
    .option('--acl <file>', 'the acl_file (default: allow every topic except control topics)')
    .option('--skip-existing', 'skip names that are in use, instead of failing', false)
    .option('--dry-run', 'show the result without changing anything', false)
    .run(async (options, file) => (await import('./import.ts')).userImport(file, options));
  defineAcl(user, 'node-red')
    .addOption(prefixOption())
    .run(async (options, name) => (await import('./users.ts')).userAcl(name, options));
  user
    .command('hash')
    .description('hash a password for `accounts` in a hand-written configuration')
    .details('\nPrompts for the password, or reads it from standard input.\n\nExample:\n  $ lattice user hash')
    .run(async () => (await import('./users.ts')).userHash());
  meshOptions(user.command('list'))
    .description('list users, their roles and the devices that they see')
    .details('\nExample:\n  $ lattice user list')
    .run(async (options) => (await import('./users.ts')).userList(options));
  withPassword(meshOptions(user.command('passwd <name>')))
    .description("change a user's password and close its connections")
    .details(`
On a node, it needs only the data folder, so it also restores a lost login of \`operator\`.

Example:
  $ lattice user passwd operator`)
    .run(async (options, name) => (await import('./users.ts')).userPasswd(name, options));
  meshOptions(user.command('recovery-code'))
    .description('print a code with which you can replace your forgotten password')
    .details(`
The code is for the operator who runs the command. It works once; a new code, a new password or a restore voids it.

Example:
  $ lattice user recovery-code`)
    .run(async (options) => (await import('./recovery-code.ts')).userRecoveryCode(options));
  meshOptions(user.command('remove <name>'))
    .description('delete a user and close its connections')
    .details('\nExample:\n  $ lattice user remove grafana --yes')
    .addOption(yesOption())
    .run(async (options, name) => (await import('./users.ts')).userRemove(name, options));
}
