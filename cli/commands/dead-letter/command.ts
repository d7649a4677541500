import type { Command } from 'commander';
import { meshOptions, run, whole } from '../../../core/command/options.ts';

/* The commands about what stores refused. What carries them out is loaded when one is called. */
export function addDeadLetterCommands(program: Command): void {
  const letters = program
    .command('dead-letter')
    .description('list, replay or discard readings that a store rejected')
    .addHelpText(
      'after',
      `
Each gateway keeps the latest 64 MiB of rejected points with the reason, such as a field type conflict or a
timestamp outside retention. Fix the cause, then \`replay\`. A field's type is fixed while its measurement exists, so
correct type conflicts on the device.

Examples:
  $ lattice dead-letter list
  $ lattice dead-letter replay gateway-1/17 gateway-1/18
  $ lattice dead-letter replay --all`,
    );
  meshOptions(letters.command('list'))
    .description('list rejected points and reasons, oldest first')
    .option('--limit <n>', 'maximum entries per gateway', whole(1, 1_000), 50)
    .addHelpText('after', '\nExamples:\n  $ lattice dead-letter list\n  $ lattice dead-letter list --limit 1000 --json')
    .action(run(async (options) => (await load()).listDeadLetters(options)));
  const acts = [
    ['replay', 'retry writing dead letters to their stores', 'Exit code 1 if any could not be stored.'],
    ['discard', 'delete dead letters', 'This cannot be undone.'],
  ] as const;
  for (const [act, description, more] of acts) {
    meshOptions(letters.command(`${act} [ids...]`))
      .description(description)
      .option('--all', 'all dead letters on all gateways', false)
      .addHelpText(
        'after',
        `\nAn id is GATEWAY/NUMBER, as \`list\` shows it. ${more}\n\nExamples:\n  $ lattice dead-letter ${act} gateway-1/17\n  $ lattice dead-letter ${act} --all`,
      )
      .action(run(async (options, ids) => (await load()).actOnDeadLetters(act, { ...options, ids })));
  }
}

const load = () => import('./dead-letters.ts');
