import { type Command, Option } from 'commander';
import { run } from '../../../core/command/options.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./audit.ts');

export function addAuditCommands(program: Command): void {
  const audit = program.command('audit').description('the ledger of administrative acts');
  const fileOption = (): Option => new Option('--file <file>', 'an exported ledger (default: that of the mesh)');
  siteOptions(audit.command('list'))
    .description('print the entries')
    .addOption(fileOption())
    .addHelpText(
      'after',
      '\nWith --json the entries are printed as they are kept: that is an export.\n\nExamples:\n  $ lattice audit list\n  $ lattice audit list --json > ledger.ndjson',
    )
    .action(run(async (options) => (await load()).auditList(options)));
  siteOptions(audit.command('verify'))
    .description('check that no entry was changed, left out or added')
    .addOption(fileOption())
    .option(
      '--root-key <hex>',
      'public key that the ledger was begun with (default: that of the site in the data folder)',
    )
    .option(
      '--head-hash <hex>',
      'hash of the newest entry, where it is known: else a ledger that was cut short looks whole',
    )
    .addHelpText(
      'after',
      `
Exit code 1 when it does not hold together; the first bad entry is named. With --file no gateway is asked.

Examples:
  $ lattice audit verify
  $ lattice audit verify --file ledger.ndjson`,
    )
    .action(run(async (options) => (await load()).auditVerify(options)));
  siteOptions(audit.command('revoke <name>'))
    .description('let a gateway or an operator sign nothing more, as when a machine was stolen')
    .addHelpText(
      'after',
      `
What they have signed stays good. With a new key they are introduced again, by whoever holds the key of the site. A gateway is taken out of the
group before: as a leader it could not do what has to be entered.

Example:
  $ lattice gateway remove gateway-3 && lattice audit revoke gateway-3`,
    )
    .action(run(async (options, name) => (await load()).auditRevoke({ ...options, name })));
}
