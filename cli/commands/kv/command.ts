import { type Command, Option } from 'commander';
import { run, whole } from '../../../core/command/options.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const REVISION_MAX = Number.MAX_SAFE_INTEGER;

const prefixOption = (): Option => new Option('--prefix', 'every key that begins with KEY').default(false);
const load = () => import('./kv.ts');

export function addKvCommands(program: Command): void {
  const kv = program.command('kv').description('read, change and watch what the gateways agree on');
  siteOptions(kv.command('get <key>'))
    .description('print the value of a key')
    .addOption(prefixOption())
    .option('--revision <n>', 'as of this revision of the store (default: the newest)', whole(1, REVISION_MAX))
    .addOption(
      new Option(
        '--consistency <kind>',
        'linearizable sees every acknowledged write; the others are faster and may be old',
      )
        .choices(['linearizable', 'lease', 'serializable'])
        .default('linearizable'),
    )
    .addHelpText(
      'after',
      `
Exit code 1 when there is no such key. Keys that begin with lattice/ are the mesh's own.

Examples:
  $ lattice kv get app/limit
  $ lattice kv get locks/ --prefix --json`,
    )
    .action(run(async (options, key) => (await load()).kvGet({ ...options, key })));
  siteOptions(kv.command('put <key> [value]'))
    .description('set the value of a key')
    .option('--file <path>', 'take the value from a file; - is the standard input')
    .option('--if-version <n>', 'only when the key has this version; 0 is when there is none', whole(0, REVISION_MAX))
    .addHelpText(
      'after',
      `
Exit code 1 when the key has another version.

Examples:
  $ lattice kv put app/limit 10
  $ lattice kv put app/limit 20 --if-version 1
  $ lattice kv put app/plan --file plan.json`,
    )
    .action(run(async (options, key, value) => (await load()).kvPut({ ...options, key, value })));
  siteOptions(kv.command('delete <key>'))
    .description('delete a key')
    .addOption(prefixOption())
    .addHelpText(
      'after',
      `
Exit code 1 when there was nothing to delete.

Examples:
  $ lattice kv delete app/limit
  $ lattice kv delete app/ --prefix`,
    )
    .action(run(async (options, key) => (await load()).kvDelete({ ...options, key })));
  siteOptions(kv.command('watch <key>'))
    .description('print changes as they come, until Ctrl-C')
    .addOption(prefixOption())
    .option(
      '--from <revision>',
      'begin with the changes of this revision (default: those from now on)',
      whole(1, REVISION_MAX),
    )
    .addHelpText(
      'after',
      `
Goes on, without a gap, when the leader or a gateway dies.

Examples:
  $ lattice kv watch app/ --prefix
  $ lattice kv watch app/limit --from 17 --json`,
    )
    .action(run(async (options, key) => (await load()).kvWatch({ ...options, key })));
}
