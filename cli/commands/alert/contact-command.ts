import { meshOptions } from '../../../core/command/options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { destinationOptions } from './destination-options.ts';

const load = () => import('./contacts.ts');

const EXAMPLES = `
Examples:
  $ lattice alert contact add owner --webhook https://ntfy.sh/my-topic
  $ lattice alert edit freezer --escalate 15m:owner`;

export function addContactCommands(alert: Command): void {
  const contact = alert
    .command('contact')
    .description('name a destination once, for use in any rule')
    .details(EXAMPLES);
  const named = (verb: string, description: string): Command =>
    meshOptions(contact.command(verb)).description(description).argument('<name>', 'name of the contact');
  destinationOptions(named('add', 'add a contact with one webhook, or with e-mail addresses'))
    .option('--replace', 'replace the contact of this name, in all rules', false)
    .details(EXAMPLES)
    .run(async (options, name) => (await load()).addContact({ ...options, name }));
  meshOptions(contact.command('list'))
    .description('show the contacts, and the rules that notify them')
    .details('\nExample:\n  $ lattice alert contact list')
    .run(async (options) => (await load()).listContacts(options));
  named('remove', 'remove a contact that no rule notifies')
    .details('\nExample:\n  $ lattice alert contact remove owner')
    .run(async (options, name) => (await load()).removeContact({ ...options, name }));
}
