import { printResult, table } from '../../../core/base/command/output.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { SECRETS } from '../../../core/operations/secrets.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Owner = { device?: string | undefined; profile?: string | undefined };
type Options = Owner & { data: string; json: boolean };

const ownerText = ({ device, profile }: Owner): string => device ?? `the profile ${profile}`;

function ownerOf({ device, profile }: Owner): Owner {
  if ((device === undefined) !== (profile === undefined)) return { device, profile };
  throw new LatticeError('USAGE', 'Specify either --device or --profile.');
}

export async function setSecret(name: string, options: Options): Promise<number> {
  const body = { ...ownerOf(options), name, value: await readPassword(name) };
  const set = await callSite(options, SECRETS.set, { body });
  return printResult(options.json, set, `Set ${name} for ${ownerText(set)}. ${set.warning ?? ''}`.trim());
}

export async function listSecrets(options: Options): Promise<number> {
  const all = await callSite(options, SECRETS.list, { query: { device: options.device } });
  const rows = all.map((one) => [
    one.name,
    ownerText(one),
    new Date(one.atMs).toISOString(),
    one.by,
    one.warning ?? '',
  ]);
  const text = all.length === 0 ? 'There are no secrets.' : table(['NAME', 'FOR', 'SET', 'BY', 'NOTE'], rows);
  return printResult(options.json, all, text);
}

export async function removeSecret(name: string, options: Options): Promise<number> {
  await callSite(options, SECRETS.remove, { body: { ...ownerOf(options), name } });
  return printResult(options.json, { removed: name }, `Removed ${name} from ${ownerText(options)}.`);
}
