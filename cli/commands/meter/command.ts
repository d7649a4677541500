import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const METER = 'a counter or a power, as DEVICE:METRIC';

export function addMeterCommands(program: Command): void {
  const meter = program
    .command('meter')
    .description("assign the meters' roles for the console's Energy page")
    .details('\nExamples:\n  $ lattice meter set main:energy grid');
  meshOptions(meter.command('list'))
    .description('list the meters that have a role')
    .details('\nExamples:\n  $ lattice meter list --json')
    .run(async (options) => (await load()).listMeters(options));
  meshOptions(meter.command('set'))
    .description("set a meter's role and parent")
    .argument('<meter>', METER)
    .argument('<role>', 'grid, export, solar, charge or discharge (of a battery), consumer, water or gas')
    .option('--parent <meter>', 'a meter of the same role that also counts what this one counts')
    .option('--unit <unit>', 'the unit of its readings, if it has none: kWh, Wh, W, kW, m3, L, gal or ft3')
    .option('--retired <date>', 'the day of its last reading, if it was taken out; its past still counts')
    .details(`
A power in W or kW is added up to kWh, for past readings too. Positive readings count for the role. Negative ones are
the export of a grid meter, or the other direction of a battery. If the signs are reversed, run
\`lattice metric set DEVICE METRIC --scale -1\`, which corrects past consumption too.

Examples:
  $ lattice meter set freezer:energy consumer --parent barn:energy
  $ lattice meter set clamp:power grid
  $ lattice meter set old:energy grid --retired 2026-05-14
  $ lattice meter set house:water water --unit m3`)
    .run(async (options, id, role) => (await load()).setMeter(options, id, role));
  meshOptions(meter.command('remove'))
    .description("remove a meter's role; its readings stay, and its submeters move up")
    .argument('<meter>', METER)
    .details('\nExamples:\n  $ lattice meter remove freezer:energy')
    .run(async (options, id) => (await load()).removeMeter(options, id));
}

const load = () => import('./meter.ts');
