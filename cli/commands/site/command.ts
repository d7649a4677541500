import { Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addSiteCommands(program: Command): void {
  const site = program
    .command('site')
    .description(
      "show and change the site's time zone, units, retention, contact and public URL, and export its records",
    )
    .details('\nExamples:\n  $ lattice site show\n  $ lattice site set --time-zone Europe/Berlin');
  meshOptions(site.command('show'))
    .description("show the settings, and each node's version and disk use")
    .details('\nExamples:\n  $ lattice site show\n  $ lattice site show --json')
    .run(async (options) => (await load()).showSite(options));
  meshOptions(site.command('set'))
    .description('change settings on every node, without a restart')
    .option('--time-zone <name>', 'zone of schedules, daily totals and local timestamps, such as Europe/Berlin')
    .option('--units <system>', 'metric or us, for notifications, reports, and users and boards without their own')
    .option('--retention <time>', 'how long raw readings are kept, such as 90d, 12w, 2y or forever')
    .option(
      '--notify <contact>',
      'contact for whatever fails `lattice status`, and for rules without recipients; or nobody (default: the first contact)',
    )
    .option('--public-url <url>', 'address at which people open the console')
    .option('--trusted-proxy <address...>', 'IP addresses or ranges of reverse proxies; replaces the list')
    .option('--allowed-origin <origin...>', 'web pages that may call the API with a password; replaces the list')
    .option('--dry-run', 'check the change and show what it would delete', false)
    .option('--yes', 'confirm a shorter retention', false)
    .details(`
The value \`default\` removes a setting. A value in settings.yaml wins, and cannot be changed here (exit code 2).
A shorter retention shows what it will delete, and asks; without confirmation, nothing changes (exit code 4).

Examples:
  $ lattice site set --time-zone Europe/Berlin
  $ lattice site set --units us
  $ lattice site set --notify owner
  $ lattice site set --retention 2y --dry-run
  $ lattice site set --public-url https://farm.example/lattice --trusted-proxy 192.168.1.5
  $ lattice site set --allowed-origin https://app.example http://localhost:5173
  $ lattice site set --public-url default`)
    .run(async (options) => (await load()).setSite(options));
  meshOptions(site.command('export'))
    .description('write the settings, rules, boards, users and other records as YAML, for `lattice apply`')
    .argument(
      '[folder]',
      'gets site.yaml, its JSON Schema and the codecs (default: print the YAML, with the codecs in it)',
    )
    .details(`
The export has no readings, state or secrets. Files of the same names in the folder are replaced. See docs/site-file.md.

Examples:
  $ lattice site export farm
  $ lattice site export`)
    .run(async (options, folder) => (await import('./site-file.ts')).exportSite(options, folder));
  meshOptions(site.command('waiting'))
    .description('list the records that name a device or metric that has not reported')
    .details('\nExamples:\n  $ lattice site waiting\n  $ lattice site waiting --json')
    .run(async (options) => (await import('./site-file.ts')).listWaiting(options));
  meshOptions(site.command('checklist'))
    .description("list a new site's first steps, and which are done")
    .option('--dismiss', "remove them from the console's Home", false)
    .addOption(new Option('--show', 'put them on Home until all are done').conflicts('dismiss'))
    .details('\nExamples:\n  $ lattice site checklist\n  $ lattice site checklist --dismiss')
    .run(async (options) => (await load()).siteChecklist(options));
  meshOptions(site.command('separate'))
    .description('make a copied or restored data folder a site of its own, with its own keys')
    .option('--keep-store', 'keep the external store, because the original does not use it', false)
    .option('--encryption-key-file <file>', 'key of an encrypted folder, if its file has moved')
    .option('--yes', 'do not ask', false)
    .details(`
Stop the copy first. Readings, rules and users stay; each device needs a new login. The command lists the changes, and
asks; without confirmation, nothing changes (exit code 4). If it is interrupted, repeat it.

Examples:
  $ lattice site separate
  $ lattice site separate --data second-shop --yes`)
    .run(async (options) => (await import('../../offline/separate/separate.ts')).separate(options));
  meshOptions(program.command('apply'))
    .description('make the site match a YAML file, such as `lattice site export` writes')
    .argument('[file]', 'the file, or a folder with a site.yaml (default: this folder)')
    .option('--dry-run', 'only show the difference; exit code 6 if there is one', false)
    .option('--prune', "also remove the records that the file's sections lack; readings always stay", false)
    .option('--yes', 'confirm a shorter retention', false)
    .details(`
The whole file is checked first; an error names its line, and nothing changes (exit code 2). If a run is interrupted,
repeat it. Write a secret as { fromEnv: NAME } or { fromFile: PATH }. See docs/site-file.md.

Examples:
  $ lattice apply farm --dry-run
  $ lattice apply farm
  $ lattice apply farm/site.yaml --prune --json`)
    .run(async (options, file) => (await import('./site-file.ts')).applyCommand(options, file));
}

const load = () => import('./site.ts');
