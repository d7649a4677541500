import { Option } from 'commander';
import { WEBHOOK_FORMATS, WEBHOOK_SERVICES } from '../../../core/protocol/webhooks/index.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const gather = (value: string, before: string[] | undefined): string[] => [...(before ?? []), value];

const HELP = `
Webhooks, recognized by their URL or named with --format:
${WEBHOOK_SERVICES.map(({ name, example }) => `  ${name.padEnd(10)}${example}`).join('\n')}`;

/** Adds the options that `destinationsOf` reads. */
export function destinationOptions(command: Command): Command {
  return command
    .option('--webhook <url>', 'POST notifications to this URL; repeatable', gather)
    .addOption(new Option('--format <name>', 'webhook format (default: by host, else json)').choices(WEBHOOK_FORMATS))
    .option('--email <address>', 'send notifications to this address; repeatable', gather)
    .addOption(
      new Option('--smtp <url>', 'mail server, as smtp[s]://USER:PASSWORD@HOST[:PORT]').env('LATTICE_SMTP_URL'),
    )
    .option('--smtp-ca <file>', "trust this CA, or the mail server's own certificate (PEM)")
    .option('--from <address>', 'sender of e-mails (default: the login if it is an address, else the first recipient)')
    .details(HELP);
}
