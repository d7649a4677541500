import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addNoteCommands(program: Command): void {
  const examples = '\nExamples:\n  $ lattice note add cold-room "Door left open" --at "2026-11-20 14:00"';
  const note = program.command('note').description('manage the notes on charts and reports').details(examples);
  meshOptions(note.command('add'))
    .description("add a note to a device's history")
    .argument('<device>', 'name of the device')
    .argument('<text>', 'up to 200 characters')
    .option('--at <time>', "when it happened, in the site's time zone, or how long ago, such as 2h (default: now)")
    .details(examples)
    .run(async (options, device, text) => (await load()).addNote(device, text, options));
  meshOptions(note.command('list'))
    .description("list a device's notes")
    .argument('<device>', 'name of the device')
    .details('\nExamples:\n  $ lattice note list cold-room')
    .run(async (options, device) => (await load()).listNotes(device, options));
  meshOptions(note.command('remove'))
    .description('remove a note')
    .argument('<id>', 'as `lattice note list` shows it')
    .details('\nExamples:\n  $ lattice note remove 3f9c01b2a7d4')
    .run(async (options, id) => (await load()).removeNote(id, options));
}

const load = () => import('./note.ts');
