import { getPriority, setPriority } from 'node:os';
import { Option } from 'commander';
import { ownsProcess } from '../../../core/base/command/io.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { gather } from '../../arguments/selection-options.ts';

const progressOption = () => new Option('--progress', 'write the progress to standard error as lines of JSON');

/**
 * Raises this process's nice value by 5, which leaves it about a quarter of a busy core. The priority is no lower because the store pauses
 * its file merges while a snapshot is being taken.
 */
function lowerPriority(): void {
  try {
    if (ownsProcess()) setPriority(Math.min(19, getPriority() + 5));
  } catch {
    // A sandbox may forbid changing the priority.
  }
}

export function addBackupCommands(program: Command): void {
  meshOptions(program.command('backup <file>'))
    .description('back up a running site into one file, or as a snapshot')
    .option('--snapshot', 'add a snapshot to the folder <file>, copying only what is new')
    .option(
      '--keep <n>',
      'how many of the newest snapshots to keep (default: as the folder last did, or 7)',
      whole(1, 1_000),
    )
    .option('--release <n>', 'stop holding this snapshot from before a restore or a loss', whole(1, 1_000_000_000))
    .option('--no-history', 'keep no further snapshots (default: those of 7 days, 4 weeks and 12 months)')
    .option('--reread-all', 'check all files of earlier snapshots, rather than a share')
    .addOption(progressOption())
    .addOption(new Option('--stdout', 'write it to standard output, for the console').hideHelp())
    .option('--force', 'replace the file if it exists; for a snapshot, accept a mount point without its drive', false)
    .option(
      '--encryption-key-file <file>',
      'encrypt the whole backup with this key (default: the key of an encrypted data folder)',
    )
    .addOption(
      new Option('--unencrypted', "encrypt nothing, not even the site's secrets").conflicts('encryptionKeyFile'),
    )
    .option('--no-saved-key', 'do not save the recovery key in your configuration folder')
    .details(`
Covers readings, keys, accounts, the KV store, shadows, retained messages, artifacts and settings. Without a key file,
all but the readings is encrypted with the recovery key, which \`lattice backups --sheet\` prints, and so are the
readings of an encrypted site. For other sites, that key is saved in ~/.config/lattice, where \`lattice restore\` finds it.
Exit code 1 if it was written but lacks something; a warning says what.

Examples:
  $ lattice backup --snapshot /mnt/usb/lattice
  $ lattice backup site.backup
  $ lattice backup site.backup --encryption-key-file backup.key

To back up on a schedule, see \`lattice backups --help\`.`)
    .run(async (options, file) => {
      lowerPriority();
      if (options.stdout && options.snapshot)
        return (await import('../../offline/backup/snapshot.ts')).snapshotToStdout(options);
      if (options.stdout) return (await import('../../offline/backup/backup.ts')).backupToStdout(options);
      if (options.snapshot) return (await import('../../offline/backup/snapshot.ts')).snapshotTo(file, options);
      if (options.keep || !options.history || options.release || options.rereadAll)
        throw new LatticeError('USAGE', '--keep, --no-history, --release and --reread-all need --snapshot.');
      return (await import('../../offline/backup/backup.ts')).backup(file, options);
    });
  meshOptions(program.command('backups'))
    .description('show or change scheduled backups')
    .option(
      '--schedule <when>',
      "hourly, daily (03:00), weekly, HH:MM, a cron expression or off, in the site's time zone",
    )
    .option('--folder <dir>', 'where to write them (default: the data folder, within a share of its disk)')
    .option('--remote <address>', 'send them, encrypted, to an S3, SFTP or WebDAV server; asks for its password')
    .addOption(new Option('--kind <kind>', 'what to write (default: snapshots)').choices(['snapshots', 'files']))
    .option('--keep <n>', 'how many to keep, besides daily, weekly and monthly snapshots (default: 7)', whole(1, 1_000))
    .option('--node <name>', 'the node that has the folder (default: this one, or the first that responds)')
    .option('--resume', 'continue the backups on this node, after a restore or a key rotation')
    .option('--ack', 'acknowledge damaged or vanished snapshots')
    .option('--decline-copy', "stop asking for a copy off the site's disk")
    .option('--no-decline-copy', 'ask for such a copy again')
    .option('--new-key', "replace the recovery key; a remote's snapshots start again")
    .addOption(
      new Option('--sheet', 'print the recovery sheet, with the key that a restore needs').conflicts([
        'schedule',
        'folder',
        'remote',
        'kind',
        'keep',
        'resume',
        'newKey',
        'ack',
        'declineCopy',
      ]),
    )
    .details(`
A site makes daily snapshots in its data folder until you choose another place, or turn them off.
Omitted options keep their value. The first backup in a folder starts at once, and a missed one is made up. Without
options, the exit code is 1 if backups are failing or overdue, as it is for \`lattice status\`.

Examples:
  $ lattice backups --schedule daily --folder /mnt/usb/lattice --keep 14
  $ lattice backups --remote sftp://ada@nas.example.com/backups
  $ lattice backups
  $ lattice backups --schedule off`)
    .run(async (options) => (await import('./schedule.ts')).backups(options));
  meshOptions(program.command('restore <file>'))
    .description('restore a backup file or a snapshot into an empty data folder')
    .option('--list', 'only list the snapshots in the folder <file>')
    .option('--snapshot <n>', 'the number of the snapshot (default: the newest)', whole(1, 1_000_000_000))
    .addOption(
      new Option(
        '--readings',
        'only bring back readings, into the running site (default: those that damage took)',
      ).conflicts(['list', 'trial', 'singleNode', 'revokeSite', 'keepSites', 'disconnectHub']),
    )
    .option(
      '--device <pattern>',
      'with --readings: those of this device or * pattern, even if deleted; repeatable',
      gather,
    )
    .option('--from <time>', 'with --readings: those from this time on, even if deleted')
    .option('--to <time>', 'with --readings: those before this time, even if deleted')
    .option('--allow-damaged', 'restore a snapshot without the readings in its damaged files')
    .addOption(progressOption())
    .option('--dry-run', 'only verify the backup and list its contents; with --readings, a preview', false)
    .option('--trial', 'make a passive copy, which takes no readings, switches nothing and notifies nobody')
    .option('--no-trial', 'restore the real site without asking (default without a terminal)')
    .option('--single-node', 'restore a larger `lattice up` mesh as one broker, gateway and store', false)
    .option('--encryption-key-file <file>', 'key of an encrypted backup; the restored folder is encrypted with it too')
    .addOption(
      new Option('--unencrypted', 'restore an encrypted site without encryption').conflicts('encryptionKeyFile'),
    )
    .option('--recovery-key', 'ask for the recovery key, or read it from standard input')
    .option('--no-saved-key', 'do not use a recovery key that `lattice backup` saved in your configuration folder')
    .addOption(
      new Option('--without-key', 'the recovery key is lost: restore only the readings, into a new site').conflicts([
        'recoveryKey',
        'readings',
      ]),
    )
    .addOption(
      new Option('--unverified', 'with --dry-run: skip the readings, for the console')
        .implies({ dryRun: true })
        .hideHelp(),
    )
    .option('--revoke-site <name...>', 'for a hub: the sites that were revoked or replaced since the backup')
    .option('--keep-sites', 'for a hub: confirm that all sites in the backup may still send')
    .option('--disconnect-hub', 'for a connected site: do not send to its hub')
    .details(`
Logins that were revoked since the backup stay revoked, as far as its folder knows; the others are listed.
A damaged backup changes nothing. A site of several nodes is restored as one node, which the others join again.
For a remote, it asks for the password and the key on the recovery sheet, or reads them as two lines of input.
--readings searches all snapshots of this site, and overwrites no value. Exit code 1 if a loss from damage remains.

Examples:
  $ lattice restore /mnt/usb/lattice --recovery-key
  $ lattice restore sftp://ada@nas.example.com/backups
  $ lattice restore /mnt/usb/lattice --readings --dry-run
  $ lattice restore /mnt/usb/lattice --readings --device freezer --from 2026-03-01 --to 2026-03-08
  $ lattice restore site.backup --dry-run
  $ lattice restore site.backup --trial --data trial
  $ lattice restore hub.backup --revoke-site shop
  $ lattice restore site.backup --data /var/lib/lattice`)
    .run(async (options, file) => (await import('../../offline/restore/restore.ts')).restore(file, options));
}
