import type { Command } from 'commander';
import { run } from '../../../core/command/options.ts';

export function addKeyCommands(program: Command): void {
  const key = program
    .command('key')
    .description('manage the site key')
    .addHelpText('after', '\nExample:\n  $ lattice key derive console --config broker.yaml');
  key
    .command('derive <name>')
    .description('print the `credentials` of a hand-written console or store, as one line of JSON')
    .requiredOption('--config <file>', "a broker's or gateway's configuration, which has the site key")
    .option('--writers <names...>', 'for a store: the gateways, and the other stores of its group')
    .addHelpText(
      'after',
      `
NAME is "console" or the name of a store.

Examples:
  $ lattice key derive console --config broker.yaml
  $ lattice key derive store-1 --config broker.yaml --writers gateway-1 store-2`,
    )
    .action(run(async (options, name) => (await import('./derive.ts')).deriveCredentials(name, options)));
}
