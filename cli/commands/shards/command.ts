import type { Command } from 'commander';
import { dataOption, factor, jsonOption, run } from '../../../core/command/options.ts';
import { SHARD_WEIGHT_MAX } from '../../../core/protocol/shard-weight.ts';

/* The commands about shards. What carries them out is loaded when one is called. */
export function addShardsCommands(program: Command): void {
  const shards = program
    .command('shards')
    .description('which gateway has which part of the devices, and how much of the whole each takes')
    .usage('[options] | <command>')
    .addHelpText(
      'after',
      `
Without a command it shows the shards; see \`lattice shards show --help\` for the options.

Examples:
  $ lattice shards                          who has what
  $ lattice shards weight gateway-2 0.5     half as much for one gateway`,
    );
  shards
    .command('show', { isDefault: true })
    .description('the owner of every shard, and who stands by for it')
    .option('--each', 'a line for each of the 64 shards', false)
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Devices are hashed onto 64 shards. The OWNER of a shard stores its readings; the STAND-BY keeps them until that is done, and
becomes the owner when that one dies. NEXT is about to become owner or stand-by: it says first that it gets the readings. LAG is
how many readings the owner has that the store has not; KEPT is what a gateway has on disk for others.

Exit code 1 when a shard has no stand-by.

Examples:
  $ lattice shards
  $ lattice shards --each
  $ lattice shards --json`,
    )
    .action(run(async (options) => (await import('./show.ts')).shards(options)));
  shards
    .command('weight')
    .description('let a gateway take more or less than the others')
    .argument('<gateway>', 'its name')
    .argument('<weight>', '1 is as much as the others, 0.5 half of it, 0 nothing', factor(0, SHARD_WEIGHT_MAX))
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Its shards move one by one, each when the other gateway gets its readings; nothing pauses. It is entered in the ledger. While a
gateway has more to do than it can, the leader of the site multiplies its weight by less than 1 by itself.

Examples:
  $ lattice shards weight gateway-1 2
  $ lattice shards weight gateway-3 0       empties it, as before maintenance
  $ lattice shards weight gateway-3 1`,
    )
    .action(
      run(async (options, name, weight) => (await import('./weight.ts')).setShardWeight({ ...options, name, weight })),
    );
}
