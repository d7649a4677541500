import type { Command } from '../../arguments/lattice-command.ts';
import { addDeleteCommands } from './delete-command.ts';
import { addExportCommands } from './export-command.ts';
import { addReportCommand } from './report-command.ts';

const HELP = `
Examples:
  $ lattice data consumption                       kWh per day
  $ lattice data export --from 7d -o readings.csv  a week of readings, for a spreadsheet`;

export function addDataCommands(program: Command): void {
  const data = program.command('data').description('export or delete stored readings, and show consumption');
  addExportCommands(data.details(HELP));
  addReportCommand(data);
  addDeleteCommands(data);
}
