import { Option } from 'commander';
import type { Command } from '../../arguments/lattice-command.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./audit.ts');

export function addAuditCommands(program: Command): void {
  const audit = program.command('audit').description('list and verify the audit log');
  const fileOption = (): Option => new Option('--file <file>', 'exported audit log (default: the live log)');
  siteOptions(audit.command('list'))
    .description('print the entries')
    .addOption(fileOption())
    .details(
      '\n--json exports the log as NDJSON.\n\nExamples:\n  $ lattice audit list\n  $ lattice audit list --json > ledger.ndjson',
    )
    .run(async (options) => (await load()).auditList(options));
  siteOptions(audit.command('verify'))
    .description('verify the hash chain and signatures')
    .addOption(fileOption())
    .option('--root-key <hex>', 'root public key of the log (default: from the data folder)')
    .option('--head-hash <hex>', 'expected hash of the last entry; needed to detect truncation')
    .details(`
Exit code 1 if verification fails; the first bad entry is reported. --file works offline.

Examples:
  $ lattice audit verify
  $ lattice audit verify --file ledger.ndjson`)
    .run(async (options) => (await load()).auditVerify(options));
  siteOptions(audit.command('revoke <name>'))
    .description("revoke a gateway's or operator's signing key")
    .details(`
Existing entries stay valid. A holder of the site key can enrol a new key. Remove a gateway from the cluster first:
as leader it could not perform audited operations.

Example:
  $ lattice gateway remove gateway-3 && lattice audit revoke gateway-3`)
    .run(async (options, name) => (await load()).auditRevoke({ ...options, name }));
}
