import { Option } from 'commander';
import { amount, meshOptions } from '../../arguments/common-options.ts';
import { KINDS_HELP, kindOption } from '../../arguments/kind-option.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { selectionOptions, TIMES_HELP } from '../../arguments/selection-options.ts';
import type { Format } from './export.ts';

const FORMATS: Format[] = ['csv', 'ndjson', 'parquet', 'table'];

function exportOptions(command: Command, every: string, format: string): Command {
  return meshOptions(selectionOptions(command))
    .option('--site <name>', 'a bridged site, or a site of this hub (default: this site)')
    .option('--every <period>', `period in the site's time zone: 15m, 1h, 1d, 1w, 1mo, 1y (default: ${every})`)
    .option('--counter', 'treat the metrics as counters (default: as `lattice metric list` shows)')
    .addOption(kindOption('read the metrics as this kind; `lattice metric set --kind` keeps it').conflicts('counter'))
    .option('--cost', "add each counter's cost, by the prices of `lattice price`")
    .addOption(new Option('--format <name>', `(default: by the file's extension; ${format})`).choices(FORMATS))
    .option('--locale <tag>', 'write CSV for a spreadsheet in this locale: de gives semicolons and a decimal comma')
    .option('-o, --output <file>', 'write this file instead of standard output');
}

export function addExportCommands(data: Command): void {
  exportOptions(data.command('export'), 'each reading', 'table with --every at a terminal; else csv')
    .option('--no-counter', 'give min, mean and max for counters too')
    .option('--above <limit>', 'add the hours and degree days above this limit, such as 10 or 50F', amount)
    .option('--below <limit>', 'add the hours and degree days below this limit', amount)
    .description('export readings as CSV, NDJSON or Parquet')
    .details(`
Writes one row for each value, device by device. --every gives each period's min, mean and max, or a counter's
consumption, also where only rollups are left. It widens the range to whole periods. The mean is weighted by time,
and coverage is the share of the period without gaps in the readings.

${TIMES_HELP}

Examples:
  $ lattice data export --device 'cold-*' --metric temperature --from 2026-03 --to 2026-04 --output march.csv
  $ lattice data export --metric temperature --from 7d --every 1d
  $ lattice data export --metric temperature --from 2026 --every 1mo --above 10 --below 0
  $ lattice data export --from 7d --locale de --output woche.csv
  $ lattice data export --site shop --device cold-room --from 7d
  $ lattice data export --output all.parquet`)
    .run(async (options) => (await import('./export.ts')).exportData(options));
  exportOptions(data.command('consumption'), '1d', 'else table')
    .description("show counters' consumption, such as kWh per day")
    .details(`
Resets, rollovers, wrong readings and new meters are taken into account, and named in the last column. Without --from,
--to and --every, it shows the last 30 days.

${KINDS_HELP}

${TIMES_HELP}

Examples:
  $ lattice data consumption
  $ lattice data consumption --device heater --metric energy --every 1mo --cost
  $ lattice data consumption --metric litres --counter --from yesterday --every 1h`)
    .run(async (options) => (await import('./export.ts')).showConsumption(options));
}
