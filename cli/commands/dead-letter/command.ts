import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addDeadLetterCommands(program: Command): void {
  const letters = program
    .command('dead-letter')
    .description('list, replay or discard rejected readings')
    .details(`
Each gateway keeps the latest 64 MiB of rejections with the reason: invalid messages, and points that a store
rejected. \`lattice status\` exits with 1 until they are replayed or discarded. \`replay\` decodes and writes them
again, unchanged; correct a malformed payload or a field type conflict on the device, then \`discard\`.

Examples:
  $ lattice dead-letter list
  $ lattice dead-letter replay gateway-1/17 gateway-1/18
  $ lattice dead-letter replay --all`);
  meshOptions(letters.command('list'))
    .description('list rejected messages and points with reasons, oldest first')
    .option('--limit <n>', 'maximum entries per gateway', whole(1, 1_000), 50)
    .details('\nExamples:\n  $ lattice dead-letter list\n  $ lattice dead-letter list --limit 1000 --json')
    .run(async (options) => (await load()).listDeadLetters(options));
  const acts = [
    ['replay', 'retry decoding and storing dead letters', 'Exit code 1 if any could not be stored.'],
    ['discard', 'delete dead letters', 'This cannot be undone.'],
  ] as const;
  for (const [act, description, more] of acts) {
    meshOptions(letters.command(`${act} [ids...]`))
      .description(description)
      .option('--all', 'all dead letters on all gateways', false)
      .details(
        `\nAn id is GATEWAY/NUMBER, as \`list\` shows it. ${more}\nRecorded in the audit log.\n\nExamples:\n  $ lattice dead-letter ${act} gateway-1/17\n  $ lattice dead-letter ${act} --all`,
      )
      .run(async (options, ids) => (await load()).actOnDeadLetters(act, { ...options, ids }));
  }
}

const load = () => import('./dead-letters.ts');
