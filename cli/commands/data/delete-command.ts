import { withPreview } from '../../arguments/account-options.ts';
import { amount, meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { selectionOptions, TIMES_HELP } from '../../arguments/selection-options.ts';

export function addDeleteCommands(data: Command): void {
  const help = `Shows what matches and asks first. With --metric or a value, the readings' other metrics stay. Rollups,
latest values and every replica follow; a node that is offline follows when it returns.

${TIMES_HELP}

Examples:
  $ lattice data delete --device freezer --metric temperature --value -127
  $ lattice data delete --device 'bed-*' --metric humidity --below 0 --above 100 --dry-run
  $ lattice data delete --device freezer --from '2026-03-29 14:00' --to '2026-03-29 15:30' --yes`;
  withPreview(selectionOptions(meshOptions(data.command('delete'))))
    .description('delete readings or single values')
    .details(`\n${help}`)
    .option('--value <n>', 'only values equal to this', amount)
    .option('--above <n>', 'only values above this; needs --metric', amount)
    .option('--below <n>', 'only values below this; with --above, those outside the range', amount)
    .run(async (options) => (await import('./delete.ts')).dataDelete(options));
  meshOptions(data.command('edits'))
    .description('list unfinished and recent deletions, renames and merges')
    .details('\nExample:\n  $ lattice data edits')
    .run(async (options) => (await import('./delete.ts')).dataEdits(options));
}
