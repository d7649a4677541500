import { io } from '../../../core/base/command/io.ts';
import { count, printResult, table } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { renameSchema, USES } from '../../../core/operations/uses.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean; merge?: boolean; dryRun?: boolean };

export async function listLocations(options: Options): Promise<number> {
  const list = await callSite(options, USES.locations);
  const { from, to } = list.unfinished ?? {};
  if (from) io().stderr.write(`Warning: The rename of ${from} to ${to} has not finished. Run it again.\n`);
  const rows = list.locations.map(({ name, devices, usedBy }) => [name, count(devices), usedBy.join(', ') || '-']);
  return printResult(options.json, list, rows[0] ? table(['LOCATION', 'DEVICES', 'USED BY'], rows) : 'No locations.');
}

export async function renameLocation(from: string, to: string, options: Options): Promise<number> {
  const { merge, dryRun } = options;
  const issue = renameSchema.safeParse({ from, to }).error?.issues[0];
  if (issue) throw new LatticeError('USAGE', `A location ${issue.message}.`);
  const result = await callSite(options, USES.rename, { body: { from, to, merge, dryRun } });
  const { devices, usedBy, warning, needsMerge } = result;
  if (warning && (dryRun || !merge)) io().stderr.write(`Warning: ${warning}${merge ? '' : ' See --merge.'}\n`);
  const verb = dryRun ? `${needsMerge && !merge ? 'With --merge, would' : 'Would'} rename` : 'Renamed';
  const moved = [`${count(devices)} ${devices === 1 ? 'device' : 'devices'}`, ...usedBy].join(', ');
  return printResult(options.json, result, `${verb} ${from} to ${to} for ${moved}.`);
}
