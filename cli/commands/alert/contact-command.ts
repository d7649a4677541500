import { Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { destinationOptions } from './destination-options.ts';

const load = () => import('./contacts.ts');

const EXAMPLES = `
Examples:
  $ lattice alert contact add owner --ntfy
  $ lattice alert contact add store-07 --ntfy --user maria
  $ lattice alert contact test owner
  $ lattice alert edit freezer --escalate 15m:owner`;

const SERVICES = `
The value none removes a server or the token. A new password or token applies to all contacts that use it.

Examples:
  $ lattice alert contact services --mail-host smtp.gmail.com --mail-user farm@gmail.com --password-stdin
  $ lattice alert contact services --staff on`;

const phoneOptions = (command: Command): Command =>
  command
    .option('--ntfy', "generate a topic at the site's ntfy server")
    .option('--pushover <key>', 'notify this Pushover user key');

export function addContactCommands(alert: Command): void {
  const contact = alert
    .command('contact')
    .description('name a destination once, for use in any rule')
    .details(EXAMPLES);
  const named = (verb: string, description: string): Command =>
    meshOptions(contact.command(verb)).description(description).argument('<name>', 'name of the contact');
  destinationOptions(phoneOptions(named('add', 'add a contact with ntfy, Pushover, e-mail or a webhook')))
    .option('--mine', 'the console offers this contact to you as "me"')
    .addOption(
      new Option('--user <name>', "make it this user's own, with only the alerts that they may see").conflicts('mine'),
    )
    .option('--replace', 'replace the contact of this name, in all rules', false)
    .details(EXAMPLES)
    .run(async (options, name) => (await load()).addContact({ ...options, name }));
  phoneOptions(meshOptions(contact.command('own')))
    .description('set your own contact; for staff, if an operator allows it')
    .option('--email <address...>', "notify these addresses through the site's mail server")
    .details('\nExample:\n  $ lattice alert contact own --ntfy')
    .run(async (options) => (await load()).setOwnContact(options));
  named('test', 'send a test to a contact')
    .details('\nExample:\n  $ lattice alert contact test owner')
    .run(async (options, name) => (await load()).testContact({ ...options, name }));
  meshOptions(contact.command('services'))
    .description("show or change the site's ntfy server, mail server and Pushover token")
    .option('--ntfy-server <url>', 'ntfy server for new contacts, in place of https://ntfy.sh')
    .option('--pushover-token <token>', "API token of the site's Pushover application")
    .option('--mail-host <name>', 'mail server')
    .option('--mail-port <number>', "mail server's port (default: 587)")
    .addOption(new Option('--mail-security <kind>', 'encryption (default: by port)').choices(['tls', 'starttls']))
    .option('--mail-user <name>', 'username at the mail server')
    .option('--password-stdin', 'read the mail password from standard input, or prompt for it')
    .option('--from <address>', 'sender of e-mails (default: the username)')
    .option('--smtp-ca <file>', "trust this CA, or the mail server's own certificate (PEM)")
    .addOption(new Option('--staff <state>', 'let staff set their own contact').choices(['on', 'off']))
    .details(SERVICES)
    .run(async (options) => (await import('./contact-services.ts')).services(options));
  meshOptions(contact.command('list'))
    .description('show the contacts, and the rules that notify them')
    .details('\nExample:\n  $ lattice alert contact list')
    .run(async (options) => (await load()).listContacts(options));
  named('remove', 'remove a contact that no rule names')
    .details('\nExample:\n  $ lattice alert contact remove owner')
    .run(async (options, name) => (await load()).removeContact({ ...options, name }));
}
