import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addEnergyCommand(program: Command): void {
  meshOptions(program.command('energy'))
    .description('show the energy balance and the bill of a period')
    .option('--period <name>', 'day, month or year (default: month)')
    .option('--date <date>', 'any day of that period (default: today)')
    .option('--from <date>', 'first day of another period, such as that of a bill')
    .option('--through <date>', 'its last day, included as on a bill (default: today)')
    .option('--to <date>', 'instead of --through: the day after its last')
    .details('\nExamples:\n  $ lattice energy --period year\n  $ lattice energy --from 2026-02-14 --through 2026-05-13')
    .run(async (options) => (await import('./energy.ts')).showEnergy(options));
}
