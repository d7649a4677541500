import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { io } from '../../../core/base/command/io.ts';
import { count, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { FileReport, printWarning } from '../../../core/inputs/data-files/index.ts';
import {
  applyFile,
  changesText,
  previewFile,
  type SendBatch,
  totalsText,
} from '../../../core/operations/device-batches.text.ts';
import { DEVICE_BATCHES, DEVICE_FILE_MB_MAX, type DeviceLogin } from '../../../core/operations/device-batches.ts';
import { BATCH_ROWS_MAX } from '../../../core/protocol/devices/selector.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { progressLines } from '../../views/progress-lines.ts';
import { withLoginFile } from './login-file.ts';

type ImportOptions = MeshOptions & { dryRun: boolean; logins?: string; encoding?: string };

export async function deviceImport(path: string, options: ImportOptions): Promise<number> {
  const { dryRun, json, encoding } = options;
  const name = path === '-' ? 'standard input' : path;
  const contentBase64 = (await bytesOf(path, name)).toString('base64');
  const file = await callSite(options, DEVICE_BATCHES.read, {
    body: { name: name.slice(-256), contentBase64, encoding },
  });
  for (const warning of file.warnings) printWarning(warning);
  const send: SendBatch = (body) => callSite(options, DEVICE_BATCHES.apply, { body });
  const { outcomes, ...summary } = await previewFile(file, send, progressLines('Compared'));
  const { added, problems } = summary;
  const devices = outcomes.filter(({ action }) => action === 'add' || action === 'update');
  const result = { dryRun, ...summary, warnings: file.warnings, devices };
  if (problems.length > 0) {
    if (json) printResult(json, result, '');
    for (const { line, message } of problems) io().stderr.write(`Line ${line}: ${oneLine(message, 600)}\n`);
    const rows = `${count(problems.length)} bad ${problems.length === 1 ? 'row' : 'rows'}`;
    throw new LatticeError('FILE_INVALID', new FileReport(path).error(`${rows}; nothing was changed`).message, {
      remedy: 'See docs/device-import.md.',
    });
  }
  if (dryRun) {
    const rows = devices.map((each) => [each.device, each.action, changesText(each)]);
    const total = totalsText(summary, true, count);
    return printResult(
      json,
      result,
      rows.length > 0 ? `${table(['DEVICE', 'ACTION', 'CHANGES'], rows)}\n\n${total}` : total,
    );
  }
  for (const [note, some] of Map.groupBy(devices, ({ note }) => note))
    if (note) printWarning(`${oneLine(some.map(({ device }) => device).join(', '), 200)}: ${note}`);
  const apply = (save: (logins: DeviceLogin[]) => unknown): Promise<void> =>
    applyFile(file, outcomes, send, { save, savedAtOnce: BATCH_ROWS_MAX, progress: progressLines('Imported') });
  // An import that adds no device needs no writable folder.
  const loginsFile = await (added > 0
    ? withLoginFile(options.logins, apply)
    : apply((logins) => withLoginFile(options.logins, (save) => save(logins))));
  const logins = loginsFile ? ` The new logins are in ${loginsFile}.` : '';
  return printResult(json, { ...result, loginsFile }, totalsText(summary, false, count) + logins);
}

async function bytesOf(path: string, name: string): Promise<Buffer> {
  const bytes = await (path === '-' ? buffer(io().stdin) : readFile(path)).catch((cause: unknown) => {
    throw new LatticeError('USAGE', `${name}: ${messageOf(cause)}.`, { cause });
  });
  if (bytes.length <= DEVICE_FILE_MB_MAX * 1_000_000) return bytes;
  throw new LatticeError('FILE_INVALID', `${name} has over ${DEVICE_FILE_MB_MAX} MB.`, { remedy: 'Split it.' });
}
