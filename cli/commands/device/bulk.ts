import { io } from '../../../core/base/command/io.ts';
import { count, oneLine, printResult } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { chunksOf } from '../../../core/base/structures/index.ts';
import { DEVICE_BATCHES } from '../../../core/operations/device-batches.ts';
import { BATCH_ROWS_MAX } from '../../../core/protocol/devices/selector.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { confirm } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { selectedDevices } from '../../clients/selection.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { progressLines } from '../../views/progress-lines.ts';
import { type SetOptions, settingsIn } from './labels.ts';
import { withLoginFile } from './login-file.ts';

export type BulkOptions = MeshOptions & { where?: string[] | undefined; yes: boolean };

/** Terms of one key are alternatives, so a name beside `--where name=…` would widen the selection. */
export function termsOf(pattern: string | undefined, { where = [] }: BulkOptions): string[] {
  if (pattern !== undefined && where.some((term) => /^name *=/i.test(term)))
    throw new LatticeError('USAGE', 'Give the name either as an argument or with --where.');
  return pattern === undefined ? where : [`name=${pattern}`, ...where];
}

export function reportSkipped(devices: string[]): void {
  if (devices.length > 0)
    io().stderr.write(`Skipped ${count(devices.length)} without a login: ${oneLine(devices.join(', '), 300)}\n`);
}

export async function setMatching(pattern: string | undefined, options: BulkOptions & SetOptions): Promise<number> {
  const [where, change] = [termsOf(pattern, options), settingsIn(options)];
  const { site, devices } = await selectedDevices(options, where);
  if (change.location !== undefined) await warnOfUses(options, { where, moveTo: change.location });
  await confirm('Change them?', options.yes);
  const progress = progressLines('Changed');
  let updated = 0;
  for (const [at, batch] of chunksOf(devices, BATCH_ROWS_MAX).entries()) {
    updated += (await callSite(options, DEVICE_BATCHES.set, { body: { devices: batch, change } })).updated;
    progress(at * BATCH_ROWS_MAX + batch.length, devices.length);
  }
  return printResult(
    options.json,
    { site, devices, updated },
    `Changed ${count(updated)} of ${count(devices.length)}.`,
  );
}

export async function rotateMatching(
  pattern: string | undefined,
  options: BulkOptions & { logins?: string },
): Promise<number> {
  const { site, devices } = await selectedDevices(options, termsOf(pattern, options));
  await confirm('Revoke their passwords and certificates? Each is offline until it has its new password.', options.yes);
  const [progress, skipped] = [progressLines('Rotated'), new Set<string>()];
  const loginsFile = await withLoginFile(options.logins, async (save) => {
    for (const [at, batch] of chunksOf(devices, BATCH_ROWS_MAX).entries()) {
      const result = await callSite(options, DEVICE_BATCHES.rotate, { body: { devices: batch } });
      await save(result.logins);
      for (const device of result.skipped) skipped.add(device);
      progress(at * BATCH_ROWS_MAX + batch.length, devices.length);
    }
  });
  reportSkipped([...skipped]);
  const rotated = devices.filter((device) => !skipped.has(device));
  const text = `Rotated ${count(rotated.length)}.${loginsFile ? ` The new logins are in ${loginsFile}.` : ''}`;
  return printResult(options.json, { site, devices: rotated, skipped: [...skipped], loginsFile }, text);
}
