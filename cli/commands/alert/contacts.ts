import { printResult, table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { AlertContact } from '../../../core/protocol/alerts/alert-rules.ts';
import type { ContactAddress } from '../../../core/protocol/alerts/contact-services.ts';
import { newNtfyTopic } from '../../../core/protocol/webhooks/index.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { Options } from './alerts.ts';
import { type DestinationOptions, destinationsOf } from './destinations.ts';
import { testText } from './text.ts';

type Named = Options & { name: string };
type Reach = DestinationOptions & { ntfy?: boolean; pushover?: string };

export async function addContact(
  options: Named & Reach & { replace: boolean; mine?: boolean; user?: string },
): Promise<number> {
  const [{ name, replace, mine: isMine, user }, reach] = [options, reachOf(options)];
  const contact = await callSite(options, ALERTS.addContact, { body: { name, ...reach, replace, isMine, user } });
  return printSaved(options, contact, reach.address);
}

export async function setOwnContact(options: Options & Reach): Promise<number> {
  const address = reachOf(options).address as ContactAddress;
  return printSaved(options, await callSite(options, ALERTS.setOwnContact, { body: { address } }), address);
}

export async function testContact(options: Named): Promise<number> {
  const result = await callSite(options, ALERTS.testContact, { body: { name: options.name } });
  printResult(options.json, result, testText);
  return result.results.every(({ ok }) => ok) ? EXIT.ok : EXIT.failed;
}

function reachOf(options: Reach) {
  const { email, ...others } = options;
  const to = (options.smtp ?? options.smtpCa ?? options.from) === undefined ? email : undefined;
  const addresses: ContactAddress[] = to ? [{ service: 'email', to }] : [];
  if (options.ntfy) addresses.push({ service: 'ntfy', topic: newNtfyTopic() });
  if (options.pushover) addresses.push({ service: 'pushover', userKey: options.pushover });
  const destinations =
    addresses.length > 0 && !options.webhook && email === to ? [] : destinationsOf(to ? others : options);
  if (addresses.length + destinations.length === 1) return { address: addresses[0], destination: destinations[0] };
  throw new LatticeError('USAGE', 'A contact needs one of --ntfy, --pushover, --email and --webhook.');
}

function printSaved({ json }: Options, contact: AlertContact, address: ContactAddress | undefined): number {
  const [{ name, label }, topic] = [contact, address?.service === 'ntfy' ? address.topic : undefined];
  const subscribe = topic ? `In the ntfy app, subscribe to ${topic}. This topic is not shown again.\n` : '';
  const byScope = contact.staff ? ` If ${contact.staff} has a scope, rules with --notify-scopes notify it too.` : '';
  const advice = `Use it in a rule with --contact ${name} or --escalate 15m:${name}.${byScope}`;
  return printResult(json, { ...contact, topic }, `Saved the contact ${name}: ${label}.\n${subscribe}${advice}`);
}

export async function listContacts(options: Options): Promise<number> {
  const { contacts = [] } = await callSite(options, ALERTS.view);
  const rows = contacts.map(({ name, label, rules, hasLeft }) => [
    name,
    hasLeft ? 'none: user removed' : label,
    rules.join(', '),
  ]);
  const text = rows.length === 0 ? 'There are no contacts.' : table(['CONTACT', 'DESTINATION', 'RULES'], rows);
  return printResult(options.json, contacts, () => text);
}

export async function removeContact(options: Named): Promise<number> {
  await warnOfUses(options, { contact: options.name, remove: 'true' });
  await callSite(options, ALERTS.removeContact, { params: { name: options.name } });
  return printResult(options.json, { removed: options.name }, ({ removed }) => `Removed the contact ${removed}.`);
}
