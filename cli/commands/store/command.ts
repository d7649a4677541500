import { Option } from 'commander';
import { configOption, dataOption, meshOptions, whole } from '../../arguments/common-options.ts';
import { fileOptions } from '../../arguments/file-options.ts';
import { KINDS_HELP } from '../../arguments/kind-option.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addStoreCommands(program: Command): void {
  const store = program
    .command('store')
    .description('run or maintain the time-series store')
    .usage('--config <file> | <command>')
    .details(`
The store serves the InfluxDB 1.x HTTP API. Maintenance commands use the running stores, or open the files of a
stopped \`lattice up\` mesh directly. With an external store, they name the engine's own tool and exit with code 1.

Examples:
  $ lattice store --config .lattice/config/store.yaml      run it
  $ lattice store backup /var/backups/store-monday
  $ lattice store check --json`);
  store
    .command('run', { isDefault: true })
    .description('run the store')
    .addOption(configOption())
    .details('\nExample:\n  $ lattice store --config .lattice/config/store.yaml')
    .run(async ({ config }) => (await import('../../../store/main.ts')).runStore(config));
  meshOptions(store.command('compact'))
    .description('run a full compaction')
    .details(`
Merges files and frees the space of expired and deleted points. Partial compaction is automatic.

Example:
  $ lattice store compact`)
    .run(async (options) => (await import('./store.ts')).storeCompact(options));
  meshOptions(store.command('check'))
    .description('check stored chunks for corruption')
    .details(`
Corrects single flipped bits and damaged indexes. Exit code 1 if points are lost; it names them. Several stores heal
each other. Otherwise use \`lattice restore --readings\`, or accept the loss with \`lattice gap ack damage\`.

Examples:
  $ lattice store check
  $ lattice store check --json`)
    .run(async (options) => (await import('./store.ts')).storeCheck(options));
  meshOptions(store.command('backup <folder>'))
    .description('take an online backup into a new folder')
    .details(`
The folder is on the store's machine; several stores get one subfolder each. To restore, stop the store and replace
its dataDir with the backup.

Example:
  $ lattice store backup /var/backups/store-monday`)
    .run(async (options, folder) => (await import('./store.ts')).storeBackup(options, folder));
  meshOptions(store.command('repair <url>'))
    .description('backfill missing points from or to another store, InfluxDB or PostgreSQL')
    .option('--db <name>', 'remote database (default: the local name)')
    .option('--give', 'copy from this mesh to the remote store instead', false)
    .option('--days <n>', 'only the last N days (default: all)', whole(1, 36_500))
    .details(`
Compares each device's data by day, then by hour, and copies windows that differ. It deletes nothing and is safe to
interrupt and repeat. The mesh's own stores and outputs are repaired automatically (\`lattice jobs\`). Exit code 1 if
points were rejected. PostgreSQL is not compared: --give sends it all readings, with the login in gateway.copies.

Examples:
  $ lattice store repair http://admin:secret@old-server:8086 --db sensors
  $ lattice store repair http://127.0.0.1:8087 --give --days 30
  $ lattice store repair postgres://db.example/lattice --give`)
    .run(async (options, url) => (await import('../../offline/store/repair.ts')).storeRepair(options, url));
  meshOptions(store.command('migrate'))
    .description("copy the embedded store's history to the site's external store")
    .details(`
Restart the site with --store URL, then run this on a machine that had an embedded store, while the site runs. It
copies raw points and rollups, deletes nothing, and is safe to interrupt and repeat. Exit code 1 if points were
rejected or are older than the new store's retention.

Examples:
  $ lattice store migrate
  $ lattice store migrate --data /var/lib/lattice --json`)
    .run(async (options) => (await import('../../offline/store/migrate.ts')).storeMigrate(options));
  store
    .command('export [file]')
    .description('export line protocol to a file or standard output')
    .option('--db <name>', "database (default: the mesh's)")
    .addOption(dataOption())
    .details(`
The format is compatible with \`influx -import -path FILE\`.

Examples:
  $ lattice store export readings.txt
  $ lattice store export | gzip > readings.txt.gz`)
    .run(async (options, file) => (await import('./store.ts')).storeExport(options, file));
  meshOptions(fileOptions(store.command('import <file>')))
    .description('import CSV history, line protocol or an export; - for standard input')
    .option('--db <name>', "database, unless the file names one (default: the mesh's)")
    .option('--site <name>', "site of the devices (default: the mesh's)")
    .addOption(
      new Option(
        '--layout <name>',
        "store line protocol as devices, in its original measurements, or both (default: both; original with --db or for Lattice's exports)",
      ).choices(['both', 'devices', 'original']),
    )
    .addOption(new Option('--format <name>', 'file format; detected if omitted').choices(['csv', 'line-protocol']))
    .option(
      '--kind <kind>',
      'what the numbers mean, as KIND or METRIC=KIND; repeatable',
      (text: string, earlier: string[] = []) => [...earlier, text],
    )
    .addOption(
      new Option(
        '--times <edge>',
        "whether a row's only time starts or ends its interval; detected if omitted",
      ).choices(['start', 'end']),
    )
    .option('--dry-run', 'print the points as line protocol and store nothing', false)
    .details(`
An imported value overwrites a stored one with the same series, field and timestamp, so an interrupted import is safe
to repeat. CSV rows and InfluxDB series become readings of devices; --device-column and --metric-column also name tags.
Warnings name everything that was skipped or assumed.

${KINDS_HELP}

Exit code 1 if lines were rejected, or rows or values were skipped; 2 if the file is unreadable or ambiguous.

Examples:
  $ lattice store import readings.txt
  $ lattice store import logger.lp --precision s
  $ lattice store import export.lp --layout devices --device-column room --unit temperature=°F --drop uptime
  $ lattice store import history.csv --dry-run
  $ lattice store import history.csv --device cellar --date-format dmy --time-zone Europe/Berlin
  $ lattice store import load-profile.csv --rename value=energy --kind amount
  $ influxd inspect export-lp --engine-path engine --bucket-id ID --output-path - | lattice store import -`)
    .run(async (options, file) => (await import('./import.ts')).storeImport(options, file));
}
