/* Removes or locks out several devices. On a node, a name pattern also works while the gateways are down. */
import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { DEVICE_BATCHES } from '../../../core/operations/device-batches.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { confirm } from '../../clients/edits.ts';
import { selectedDevices } from '../../clients/selection.ts';
import { orOffline } from '../../offline/accounts/fallback.ts';
import type { LockOutOptions } from '../../offline/accounts/lock-out.ts';
import { type BulkOptions, reportSkipped, termsOf } from './bulk.ts';

type Request = { pattern?: string; where?: string[]; devices?: string[]; dryRun: boolean };

/** Shows the matching devices, and then changes those that `ask` has had the user confirm. Throws ACCOUNT_NOT_FOUND if there is none. */
async function changeMatching<T extends { devices: string[]; skipped?: string[] }>(
  pattern: string | undefined,
  options: BulkOptions,
  send: (request: Request) => Promise<T>,
  ask: (preview: T) => Promise<void>,
): Promise<T> {
  const selection = options.where || pattern === undefined ? { where: termsOf(pattern, options) } : { pattern };
  if (selection.where) await selectedDevices(options, selection.where);
  const preview = await send({ ...selection, dryRun: true });
  const devices = [...preview.devices, ...(preview.skipped ?? [])].sort();
  if (!selection.where) io().stderr.write(`${pattern} matches ${devices.length}: ${devices.join(', ')}\n`);
  await ask(preview);
  return send({ ...selection, devices, dryRun: false });
}

export async function removeMatching(pattern: string | undefined, options: BulkOptions): Promise<number> {
  const send = (body: Request) =>
    orOffline(options, DEVICE_BATCHES.remove, { body }, ({ removeMany }) => removeMany(options.data, body));
  const { site, devices } = await changeMatching(pattern, options, send, async () => {
    await warnOfUses(options, {
      ...(options.where ? { where: termsOf(pattern, options) } : { devices: pattern }),
      remove: 'true',
    });
    await confirm('Remove them and close their connections?', options.yes);
  });
  const history = options.where
    ? 'Their history stays in the store.'
    : `To delete their history too: lattice data delete --device ${shellQuote(pattern ?? '')}`;
  return printResult(options.json, { site, devices, isRemoved: true }, `Removed ${devices.length}. ${history}`);
}

export async function lockOutMatching(
  pattern: string | undefined,
  options: BulkOptions & LockOutOptions,
): Promise<number> {
  const { undo, issuedSince, site } = options;
  if (site !== undefined && site !== loadEndpoints(resolve(options.data)).site)
    throw new LatticeError('USAGE', '--site takes the name of one device.');
  const send = (request: Request) =>
    orOffline(options, DEVICE_BATCHES.lockOut, { body: { ...request, undo, issuedSince } }, ({ lockOutMany }) =>
      lockOutMany(options.data, { ...request, undo, issuedSince }),
    );
  const result = await changeMatching(pattern, options, send, ({ skipped }) => {
    reportSkipped(skipped);
    return confirm(undo ? 'Let them connect again?' : 'Disconnect them and block their passwords?', options.yes);
  });
  const { length } = result.devices;
  const text = undo ? `${length} may connect again.` : `Locked out ${length}. --undo restores access.`;
  return printResult(options.json, { ...result, isLockedOut: !undo }, text);
}
