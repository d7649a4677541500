import type { Command } from 'commander';
import { dataOption, jsonOption, run, whole } from '../../../core/command/options.ts';

/* The commands about what stores refused. What carries them out is loaded when one is called. */
export function addDeadLetterCommands(program: Command): void {
  const letters = program
    .command('dead-letter')
    .description('readings that a store refused for good: look at them, write them again, let them go')
    .addHelpText(
      'after',
      `
A gateway keeps what a store refuses, with the store's reason: a metric that was a number and is a text now, a stamp beyond the
store's retention. When the cause is gone, \`replay\` writes it again. Each gateway keeps up to 64 MiB, the newest. A metric keeps its kind
as long as the store has its measurement: it is the device that has to send what it sent before.

Examples:
  $ lattice dead-letter list
  $ lattice dead-letter replay gateway-1/17 gateway-1/18
  $ lattice dead-letter replay --all`,
    );
  letters
    .command('list')
    .description('what was refused, the oldest first, and why')
    .option('--limit <n>', 'of each gateway', whole(1, 1_000), 50)
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText('after', '\nExamples:\n  $ lattice dead-letter list\n  $ lattice dead-letter list --limit 1000 --json')
    .action(run(async (options) => (await load()).listDeadLetters(options)));
  const acts = [
    ['replay', 'write letters again to the stores that refused them', 'Exit code 1 when some were refused again.'],
    ['discard', 'let letters go for good', 'They cannot be had back.'],
  ] as const;
  for (const [act, description, more] of acts) {
    letters
      .command(`${act} [ids...]`)
      .description(description)
      .option('--all', 'every letter of every gateway', false)
      .addOption(dataOption())
      .addOption(jsonOption())
      .addHelpText(
        'after',
        `\nAn id is GATEWAY/NUMBER, as \`list\` shows it. ${more}\n\nExamples:\n  $ lattice dead-letter ${act} gateway-1/17\n  $ lattice dead-letter ${act} --all`,
      )
      .action(run(async (options, ids) => (await load()).actOnDeadLetters(act, { ...options, ids })));
  }
}

const load = () => import('./dead-letters.ts');
