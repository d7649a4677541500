import type { Command } from 'commander';
import { meshOptions, run } from '../../../core/command/options.ts';

export function addBackupCommands(program: Command): void {
  meshOptions(program.command('backup <file>'))
    .description('back up a running site into one file')
    .option('--force', 'replace the file if it exists', false)
    .addHelpText(
      'after',
      `
Covers readings, keys, accounts, the KV store, shadows, retained messages, artifacts and settings. The file holds the
site key and is not encrypted. Exit code 1 if the file was written but lacks something; a warning says what.

Example:
  $ lattice backup site.backup`,
    )
    .action(run(async (options, file) => (await import('./backup.ts')).backup(file, options)));
  meshOptions(program.command('restore <file>'))
    .description('restore a backup into an empty data folder')
    .option('--dry-run', 'only verify the backup and list its contents', false)
    .option('--single-node', 'restore a larger `lattice up` mesh as one broker, gateway and store', false)
    .addHelpText(
      'after',
      `
A damaged backup changes nothing. A site of several nodes is restored as one node, which the others join again.

Examples:
  $ lattice restore site.backup --dry-run
  $ lattice restore site.backup --data /var/lib/lattice`,
    )
    .action(run(async (options, file) => (await import('./restore.ts')).restore(file, options)));
}
