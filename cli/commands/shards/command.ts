import { SHARD_WEIGHT_MAX } from '../../../core/protocol/shards/shard-weight.ts';
import { factor, meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addShardsCommands(program: Command): void {
  const shards = program
    .command('shards')
    .description('show and rebalance shard assignments')
    .usage('[options] | <command>')
    .details(`
The default command is \`show\`; see \`lattice shards show --help\`.

Examples:
  $ lattice shards                          show assignments
  $ lattice shards weight gateway-2 0.5     halve its weight`);
  meshOptions(shards.command('show', { isDefault: true }))
    .description("show each shard's owner and standby")
    .option('--each', 'a line for each of the 64 shards', false)
    .details(`
Devices are hashed onto 64 shards. The OWNER stores a shard's readings; on failure, the STANDBY reads them from the
brokers' journals. NEXT is an incoming owner or standby. LAG counts readings not yet stored.

Exit code 1 if a shard has no standby in a cluster of two or more.

Examples:
  $ lattice shards
  $ lattice shards --each
  $ lattice shards --json`)
    .run(async (options) => (await import('./show.ts')).shards(options));
  meshOptions(shards.command('weight'))
    .description("set a gateway's relative share of the shards")
    .argument('<gateway>', 'gateway name')
    .argument('<weight>', '1 is a normal share, 0.5 half, 0 none', factor(0, SHARD_WEIGHT_MAX))
    .details(`
Shards move one at a time without pausing ingestion. The leader also lowers an overloaded gateway's weight
automatically. Recorded in the audit log.

Examples:
  $ lattice shards weight gateway-1 2
  $ lattice shards weight gateway-3 0       drain it for maintenance
  $ lattice shards weight gateway-3 1`)
    .run(async (options, name, weight) => (await import('./weight.ts')).setShardWeight({ ...options, name, weight }));
}
