import { printResult, table } from '../../../core/command/output.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { Options } from './alerts.ts';
import { type DestinationOptions, destinationsOf } from './destinations.ts';

type Named = Options & { name: string };

export async function addContact(options: Named & DestinationOptions & { replace: boolean }): Promise<number> {
  const [{ name, replace }, [destination, another]] = [options, destinationsOf(options)];
  if (!destination || another) throw new LatticeError('USAGE', 'A contact needs either one --webhook, or --email.');
  const contact = await callSite(options, ALERTS.addContact, { body: { name, destination, replace } });
  const advice = `Use it in a rule with --contact ${name} or --escalate 15m:${name}.`;
  return printResult(options.json, contact, ({ label }) => `Saved the contact ${name}: ${label}.\n${advice}`);
}

export async function listContacts(options: Options): Promise<number> {
  const { contacts = [] } = await callSite(options, ALERTS.view);
  const rows = contacts.map(({ name, label, rules }) => [name, label, rules.join(', ')]);
  const text = rows.length === 0 ? 'There are no contacts.' : table(['CONTACT', 'DESTINATION', 'RULES'], rows);
  return printResult(options.json, contacts, () => text);
}

export async function removeContact(options: Named): Promise<number> {
  await warnOfUses(options, { contact: options.name, remove: 'true' });
  await callSite(options, ALERTS.removeContact, { params: { name: options.name } });
  return printResult(options.json, { removed: options.name }, ({ removed }) => `Removed the contact ${removed}.`);
}
