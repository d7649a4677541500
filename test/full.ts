import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { Argument, program } from 'commander';

/*
 * `npm run test:full` runs every test with all of its seeds, sizes and variants, in the groups listed in PARTS. Split a group if it takes
 * over 20 minutes.
 */
const OWN_PART = ['broker', 'gateway', 'store', 'dashboards', 'integration', 'simulation', 'docs', 'programs', 'cli'];
const HALVED = ['gateway', 'integration'];
const others = readdirSync(import.meta.dirname).filter(
  (name) => !OWN_PART.includes(name) && name !== 'server' && !name.includes('.'),
);
const vitest = (...folders: string[]): string[] => ['vitest', 'run', ...folders.map((folder) => `test/${folder}/`)];
const HISTORY = 'clients see one broker on';
const SITE_YEAR = 'a shop with 3 nodes';
const PARTS: Record<string, string[]> = {
  ...Object.fromEntries(
    OWN_PART.flatMap((folder) =>
      HALVED.includes(folder)
        ? [1, 2].map((half) => [
            `${folder}-${half}`,
            [...vitest(folder), '-t', `^(?!.*${HISTORY})`, `--shard=${half}/2`],
          ])
        : [[folder, vitest(folder)]],
    ),
  ),
  histories: [...vitest('integration/client-histories'), '-t', HISTORY, '--exclude=**/processes.*'],
  // These run in real time, and their checker allows a second for a packet. The simulated ones would take their CPU time.
  'histories-processes': ['vitest', 'run', 'test/integration/client-histories/processes'],
  consensus: ['node', 'test/simulation/main.ts', '--part', 'consensus', '--seeds', '10000'],
  'year-faulty': ['vitest', 'run', 'test/server/year', '-t', `${SITE_YEAR}.*reports`],
  'year-healthy': ['vitest', 'run', 'test/server/year', '-t', `${SITE_YEAR}.*healthy`],
  server: [...vitest('server'), '-t', `^(?!.*${SITE_YEAR})`],
  other: vitest(...others),
};
const names = Object.keys(PARTS);

program
  .name('npm run test:full --')
  .addArgument(new Argument('[parts...]', 'the parts to run').choices(names).default(names, 'all'))
  .addHelpText('after', '\nExample:\n  $ npm run test:full -- store consensus')
  .action((parts: string[]) => {
    const options = { stdio: 'inherit', env: { ...process.env, LATTICE_TEST_FULL: '1' } } as const;
    const failed = parts.filter((part) => spawnSync(PARTS[part]![0]!, PARTS[part]!.slice(1), options).status !== 0);
    if (failed.length > 0) program.error(`Failed parts: ${failed.join(', ')}`);
  })
  .parse();
