import { Option } from 'commander';
import { UNIT_SYSTEMS } from '../../../core/protocol/units/display.ts';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addReportCommand(data: Command): void {
  meshOptions(data.command('report'))
    .description("write a device's record of one month as a printable page")
    .requiredOption('--device <name>', 'the device')
    .option('--site <name>', 'a bridged site, or a site of this hub (default: this site)')
    .option('--month <month>', "such as 2026-11, in the site's time zone (default: last month)")
    .option('--metric <name>', "only this metric (default: the device's measurements)")
    .option('--min <value>', "lower limit, in the record's units (default: from the alert rules)")
    .option('--max <value>', 'upper limit, likewise')
    .addOption(new Option('--units <system>', "(default: the site's)").choices(UNIT_SYSTEMS))
    .option('-o, --output <file>', 'HTML file, or - for standard output (default: DEVICE-MONTH.html; none with --json)')
    .details(`
The page has daily figures, a chart, excursions, gaps, acknowledgements, calibrations, deletions and notes.

Examples:
  $ lattice data report --device cold-room --month 2026-11 --output november.html
  $ lattice data report --site shop --device cold-room --metric temperature --max 5
  $ lattice data report --device cold-room --metric temperature --units us --min 33 --max 41`)
    .run(async (options) => (await import('./report.ts')).writeReport(options));
}
