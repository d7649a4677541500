import { Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import { durationMs, parseGrace } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addKeyCommands(program: Command): void {
  const key = program
    .command('key')
    .description("replace the site key or, after a leak, all of the site's secrets")
    .details(
      '\nExamples:\n  $ lattice key rotate\n  $ lattice key status\n  $ lattice key end-grace\n  $ lattice key reset',
    );
  meshOptions(key.command('rotate'))
    .description('replace the site key; all parts restart, and shims move to a new password')
    .addOption(graceOption().default(durationMs('7d'), '7d'))
    .details(`
During the grace period, whoever has the old key can log in as any device and fetch its new password. After a leak or a
theft, use \`lattice key reset\` instead.

Examples:
  $ lattice key rotate
  $ lattice key rotate --grace 0 --json`)
    .run(async (options) => (await import('./rotate.ts')).rotateKey(options));
  meshOptions(key.command('reset'))
    .description('after a leak or a departure: replace the site key, the built-in passwords and every link')
    .addOption(graceOption())
    .option('--dry-run', 'show what would stop working and what would stay exposed', false)
    .option('--yes', 'do not ask for confirmation', false)
    .details(`
Run it on a node, after removing any stolen node and any user who should lose access. It replaces the site key and the
passwords of operator and reader in one step, and voids the login link, console sessions, open tokens and links.
Without --grace it asks how long old device passwords may keep working, so a script must give that option.
It ends with what stays exposed, and is safe to repeat. See docs/revoke-access.md.

Exit code 1 if a node that was online has not applied the change in time.

Examples:
  $ lattice key reset --dry-run
  $ lattice key reset
  $ lattice key reset --grace 0 --yes --json`)
    .run(async (options) => (await import('../../offline/keys/reset.ts')).resetKeys(options));
  meshOptions(key.command('status'))
    .description('show the grace period, and the nodes and devices that are still on an old key')
    .details('\nExamples:\n  $ lattice key status\n  $ lattice key status --json')
    .run(async (options) => (await import('./status.ts')).keyStatus(options));
  meshOptions(key.command('end-grace'))
    .description('refuse old device passwords from now on; brokers and gateways restart')
    .details('\nExample:\n  $ lattice key end-grace')
    .run(async (options) => (await import('./rotate.ts')).endGrace(options));
  meshOptions(key.command('rotate-server'))
    .description("replace the keys of the nodes' TLS certificates; clients that pin one are cut off")
    .option('--yes', 'do not ask for confirmation', false)
    .details(`
Run it on a node. The CA stays, so Pis, browsers and other clients that trust the CA are unaffected.

Example:
  $ lattice key rotate-server`)
    .run(async (options) => (await import('../../offline/keys/rotate-server.ts')).rotateServerKey(options));
  key
    .command('derive <name>')
    .description('print the `credentials` of a hand-written console or store, as one line of JSON')
    .requiredOption('--config <file>', "a broker's or gateway's configuration, which has the site key")
    .option('--writers <names...>', 'for a store: the gateways, and the other stores of its group')
    .details(`
NAME is "console" or the name of a store.

Examples:
  $ lattice key derive console --config broker.yaml
  $ lattice key derive store-1 --config broker.yaml --writers gateway-1 store-2`)
    .run(async (options, name) => (await import('./derive.ts')).deriveCredentials(name, options));
}

function graceOption(): Option {
  return new Option(
    '--grace <duration>',
    'how long old device passwords keep working, such as 12h or 30d; 0 for not at all',
  ).argParser(parseGrace);
}
