import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const EXAMPLES = `
Examples:
  $ lattice location rename Cellar 'Cold room' --dry-run
  $ lattice location rename Shed Barn --merge`;

export function addLocationCommands(program: Command): void {
  const location = program.command('location').description('list and rename locations').details(EXAMPLES);
  meshOptions(location.command('list'))
    .description('list the locations, and what uses them')
    .details('\nExamples:\n  $ lattice location list')
    .run(async (options) => (await import('./location.ts')).listLocations(options));
  meshOptions(location.command('rename'))
    .description('rename a location in all devices, rules and scopes')
    .argument('<old>', 'its present name')
    .argument('<new>', 'its new name')
    .option('--merge', 'accept a name in use, though users and rules may gain devices', false)
    .option('--dry-run', 'only show what would change', false)
    .details(`\nAlerts keep working throughout. If it is interrupted, run it again.\n${EXAMPLES}`)
    .run(async (options, from, to) => (await import('./location.ts')).renameLocation(from, to, options));
}
