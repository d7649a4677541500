import { InvalidArgumentError, Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { gather } from '../../arguments/selection-options.ts';
import { whereOption } from '../../arguments/where.ts';

const PARTS = ['devices', 'exclude', 'where', 'metrics', 'shadow', 'sensors', 'program'];

function wholeNumber(text: string): number {
  if (/^[+-]?\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number, such as 10.');
}

export function addProfileCommands(program: Command): void {
  const profile = program
    .command('profile')
    .description('say what a kind of device should have, also those that come later')
    .details(`
A profile gives metric settings, formulas, shadow settings and Pi sensors to the devices that it selects. A device's own settings win.
Where profiles overlap, the highest priority wins, and then the name that sorts first.

Examples:
  $ lattice profile set hive --device 'hive-*' --shadow intervalMs=60000
  $ lattice metric add profile:hive honey --formula 'weight - 21.5'
  $ lattice profile list`);
  meshOptions(profile.command('list'))
    .description('list the profiles, in the order in which they win')
    .details('\nExample:\n  $ lattice profile list')
    .run(async (options) => (await load()).listProfiles(options));
  meshOptions(profile.command('show <name>'))
    .description("show a profile's settings and devices")
    .details('\nExample:\n  $ lattice profile show hive')
    .run(async (options, name) => (await load()).showProfile(name, options));
  meshOptions(profile.command('set <name>'))
    .description('add a profile, or change its selector, priority, shadow settings or sensors')
    .option('--device <pattern>', 'device name or * pattern; repeatable', gather)
    .option('--exclude <pattern>', 'leave out these devices; repeatable', gather)
    .addOption(whereOption())
    .option('--priority <number>', 'win over the profiles with a lower one (default: 0)', wholeNumber)
    .option('--shadow <setting=value>', 'desired shadow setting, as JSON or text; null removes it; repeatable', gather)
    .option('--sensors <names>', "a Pi's sensors, comma-separated, such as bme280,ds18b20")
    .addOption(new Option('--clear <part...>', 'remove these parts of the profile').choices(PARTS))
    .details(`
Options that you do not name are kept. --device, --exclude, --where and --sensors each replace their list.
For metric settings and formulas, give \`lattice metric\` the device profile:NAME.

Examples:
  $ lattice profile set hive --device 'hive-*' --sensors bme280 --shadow intervalMs=60000
  $ lattice profile set freezers --where type=freezer --priority 10
  $ lattice metric set profile:freezers temperature --min -40 --max 30
  $ lattice profile set hive --clear sensors`)
    .run(async (options, name) => (await load()).setProfile(name, options));
  meshOptions(profile.command('remove <name>'))
    .description('remove a profile; its devices keep their own settings and their readings')
    .details('\nExample:\n  $ lattice profile remove hive')
    .run(async (options, name) => (await load()).removeProfile(name, options));
}

const load = () => import('./profiles.ts');
