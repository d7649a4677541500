import { Option } from 'commander';
import { whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const REVISION_MAX = Number.MAX_SAFE_INTEGER;

const prefixOption = (): Option => new Option('--prefix', 'every key that begins with KEY').default(false);
const load = () => import('./kv.ts');

export function addKvCommands(program: Command): void {
  const kv = program.command('kv').description('read, write and watch the replicated KV store');
  siteOptions(kv.command('get <key>'))
    .description('print the value of a key')
    .addOption(prefixOption())
    .option('--revision <n>', 'read at this revision (default: latest)', whole(1, REVISION_MAX))
    .addOption(
      new Option(
        '--consistency <kind>',
        'linearizable sees every acknowledged write; the others are faster and may be stale',
      )
        .choices(['linearizable', 'lease', 'serializable'])
        .default('linearizable'),
    )
    .details(`
Exit code 1 if the key does not exist. The lattice/ prefix is reserved.

Examples:
  $ lattice kv get app/limit
  $ lattice kv get locks/ --prefix --json`)
    .run(async (options, key) => (await load()).kvGet({ ...options, key }));
  siteOptions(kv.command('put <key> [value]'))
    .description('set the value of a key')
    .option('--file <path>', 'read the value from a file; - for standard input')
    .option(
      '--if-version <n>',
      'write only if the key has this version; 0 if it must not exist',
      whole(0, REVISION_MAX),
    )
    .details(`
Exit code 1 on a version mismatch.

Examples:
  $ lattice kv put app/limit 10
  $ lattice kv put app/limit 20 --if-version 1
  $ lattice kv put app/plan --file plan.json`)
    .run(async (options, key, value) => (await load()).kvPut({ ...options, key, value }));
  siteOptions(kv.command('delete <key>'))
    .description('delete a key')
    .addOption(prefixOption())
    .details(`
Exit code 1 when there was nothing to delete.

Examples:
  $ lattice kv delete app/limit
  $ lattice kv delete app/ --prefix`)
    .run(async (options, key) => (await load()).kvDelete({ ...options, key }));
  siteOptions(kv.command('watch <key>'))
    .description('stream changes until Ctrl-C')
    .addOption(prefixOption())
    .option('--from <revision>', 'start at this revision (default: new changes only)', whole(1, REVISION_MAX))
    .details(`
The watch resumes without gaps after a gateway or leader failure.

Examples:
  $ lattice kv watch app/ --prefix
  $ lattice kv watch app/limit --from 17 --json`)
    .run(async (options, key) => (await load()).kvWatch({ ...options, key }));
}
