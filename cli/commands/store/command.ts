import type { Command } from 'commander';
import { configOption, dataOption, jsonOption, run, whole } from '../../../core/command/options.ts';

/* The commands about the embedded store. What carries them out is loaded when one is called. */
export function addStoreCommands(program: Command): void {
  const store = program
    .command('store')
    .description('run the embedded time-series store (InfluxDB 1.x HTTP API), and look after its data')
    .usage('--config <file> | <command>')
    .addHelpText(
      'after',
      `
The commands ask the stores of the mesh in the data folder. When none runs, they open the files themselves.

Examples:
  $ lattice store --config .lattice/config/store.yaml      run it
  $ lattice store backup /var/backups/store-monday
  $ lattice store check --json`,
    );
  store
    .command('run', { isDefault: true })
    .description('run the store')
    .addOption(configOption())
    .addHelpText('after', '\nExample:\n  $ lattice store --config .lattice/config/store.yaml')
    .action(run(async ({ config }) => (await import('../../../store/main.ts')).runStore(config)));
  store
    .command('compact')
    .description('pack all points and merge the files into as few as may be')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
The store does it by itself, in part and when there is enough to merge. Points beyond retention and deleted ones leave the disk.

Example:
  $ lattice store compact`,
    )
    .action(run(async (options) => (await import('./store.ts')).storeCompact(options)));
  store
    .command('check')
    .description('read every packed point and say what is damaged')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Exit code 1 when something is damaged. The store goes on without it.

Examples:
  $ lattice store check
  $ lattice store check --json`,
    )
    .action(run(async (options) => (await import('./store.ts')).storeCheck(options)));
  store
    .command('backup <folder>')
    .description('copy the store as it is now into a new folder, while it runs')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
The folder is one of the machine that the store runs on. To restore, stop the store and put the folder in the place of its own
(dataDir in its configuration). Of several stores each has a folder of its own in it.

Example:
  $ lattice store backup /var/backups/store-monday`,
    )
    .action(run(async (options, folder) => (await import('./store.ts')).storeBackup(options, folder)));
  store
    .command('repair <url>')
    .description('give the store what another one has and it lacks: an embedded store, or an InfluxDB')
    .option('--db <name>', 'the database there (default: the name that it has here)')
    .option('--give', 'the other way round: give that one what the store of the mesh has', false)
    .option('--days <n>', 'only what is newer (default: everything)', whole(1, 36_500))
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Both are asked how much they have of each device by the day, then by the hour where that differs, and what differs is copied. Nothing is
removed, and it can be cut off and called again. Stores of one mesh, and those that gateways copy to, are looked after by themselves (\`lattice jobs\`).
Exit code 1 when points were refused.

Examples:
  $ lattice store repair http://admin:secret@old-server:8086 --db sensors
  $ lattice store repair http://127.0.0.1:8087 --give --days 30`,
    )
    .action(run(async (options, url) => (await import('./repair.ts')).storeRepair(options, url)));
  store
    .command('export [file]')
    .description('write a database as line protocol, to a file or to the standard output')
    .option('--db <name>', 'which database (default: that of the mesh)')
    .addOption(dataOption())
    .addHelpText(
      'after',
      `
The form is that of InfluxDB: \`influx -import -path FILE\` reads it too.

Examples:
  $ lattice store export readings.txt
  $ lattice store export | gzip > readings.txt.gz`,
    )
    .action(run(async (options, file) => (await import('./store.ts')).storeExport(options, file)));
  store
    .command('import <file>')
    .description('store what an export holds, or any file of line protocol; - is the standard input')
    .option('--db <name>', 'where to, when the file does not say (default: the database of the mesh)')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Points that are there already stay as they are, so an import that was interrupted can be run again. Exit code 1 when lines
were refused.

Examples:
  $ lattice store import readings.txt
  $ influx_inspect export -datadir /var/lib/influxdb/data -waldir /var/lib/influxdb/wal -out /dev/stdout | lattice store import -`,
    )
    .action(run(async (options, file) => (await import('./store.ts')).storeImport(options, file)));
}
