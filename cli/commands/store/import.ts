import { once } from 'node:events';
import { resolve } from 'node:path';
import { count } from '../../../core/command/output.ts';
import { replaceLine, writeRaw } from '../../../core/command/terminal.ts';
import { openTextFile, printWarning } from '../../../core/data-files/index.ts';
import { EXIT } from '../../../core/errors/index.ts';
import { deviceId } from '../../../core/protocol/index.ts';
import { csvHistory, type HistoryOptions } from '../../clients/csv-history.ts';
import { siteDecoding } from '../../clients/site-decoding.ts';
import { bodiesOf, type ImportPiece } from './bodies.ts';
import { formatOf, type ImportFormat, pointLines, TimestampScaler } from './import-sources.ts';
import type { StoreRemote } from './remote.ts';

const REFUSALS_MAX = 100;
const DEVICES_SHOWN = 5;

export interface ImportOptions extends HistoryOptions {
  json: boolean;
  db?: string;
  site?: string;
  format?: ImportFormat;
  dryRun?: boolean;
}

interface Written {
  lines: number;
  refusals: string[];
}

/** Exit code 1 if lines were rejected, or rows or values were skipped; the rest is stored. */
export async function storeImport(options: ImportOptions, path: string): Promise<number> {
  const file = openTextFile(path, { encoding: options.encoding, unreadable: 'USAGE' });
  const { report } = file;
  const format = options.format ?? (await formatOf(file));
  const scaler = new TimestampScaler(report, options.precision);
  const devices = new Set<string>();
  const csvLines = (): AsyncIterable<string[]> => {
    const { site, timeZone } = siteDecoding(options.data);
    return pointLines(csvHistory(file, options, timeZone), { site: deviceId(options.site ?? site), report, devices });
  };
  if (format !== 'csv' && (options.device ?? options.site) !== undefined)
    throw report.error('--device and --site apply only to CSV, and this is line protocol');
  const pieces = format === 'csv' ? bodiesOf(csvLines()) : bodiesOf(file.lines, scaler);
  const written = await (options.dryRun ? preview(pieces, options) : store(pieces, options)).finally(() =>
    report.warnings.forEach(printWarning),
  );
  const { skipped, warnings } = report;
  if (options.json)
    process.stdout.write(`${JSON.stringify({ ...written, format, skipped, devices: [...devices], warnings })}\n`);
  else if (!options.dryRun) process.stdout.write(`${summary(written, [...devices], skipped, scaler.untimed)}.\n`);
  return written.refusals.length + skipped === 0 ? EXIT.ok : EXIT.failed;
}

function summary({ lines, refusals }: Written, devices: readonly string[], skipped: number, untimed: number): string {
  const names = devices.length > DEVICES_SHOWN ? `${count(devices.length)} devices` : `device ${devices.join(', ')}`;
  const what = `${count(lines)} ${devices.length === 0 ? 'lines' : `rows of ${names}`}`;
  if (refusals.length > 0) return `${what}: some were rejected:\n${refusals.join('\n')}`;
  if (skipped > 0) return `${what} are stored; ${count(skipped)} rows or values were skipped`;
  if (untimed > 1) return `${what} were written; ${count(untimed)} without a timestamp may have overwritten each other`;
  return lines === 0 ? '0 lines: the file has no data' : `${what}: all are stored`;
}

async function preview(pieces: AsyncIterable<ImportPiece>, { json }: ImportOptions): Promise<Written> {
  let lines = 0;
  for await (const piece of pieces) {
    if (piece.type === 'lines') lines += piece.lines;
    if (!json && !process.stdout.write(`${piece.type === 'lines' ? '' : '# '}${piece.text}\n`))
      await once(process.stdout, 'drain');
  }
  return { lines, refusals: [] };
}

async function store(pieces: AsyncIterable<ImportPiece>, { data, db }: ImportOptions): Promise<Written> {
  const { withStores } = await import('./remote.ts');
  const { retentionNote, startExternalRollups } = await import('./rollups.ts');
  return withStores(resolve(data), 'import', async ([remote]) => {
    const written: Written = { lines: 0, refusals: [] };
    showProgress('Reading …');
    for await (const piece of pieces) {
      if (piece.type === 'statement') {
        await execute(remote, piece.text);
        continue;
      }
      const { database = db ?? remote.database, policy } = piece;
      const refusal = await remote.write(piece.text, { db: database, ...(policy === undefined ? {} : { rp: policy }) });
      written.lines += piece.lines;
      if (refusal !== undefined && written.refusals.length < REFUSALS_MAX) written.refusals.push(refusal);
      else if (refusal !== undefined) printWarning(refusal);
      showProgress(`${count(written.lines)} lines written …`);
    }
    showProgress('');
    if (written.lines === 0) return written;
    await startExternalRollups(resolve(data));
    const note = written.refusals.length === 0 ? await retentionNote(remote, db ?? remote.database) : undefined;
    if (note !== undefined) process.stderr.write(`${note}\n`);
    return written;
  }).finally(() => showProgress(''));
}

/** A database or policy that exists with other settings is kept, since the points still fit it. */
async function execute(remote: StoreRemote, statement: string): Promise<void> {
  const { results = [] } = (await remote.ask('POST', '/query', { q: statement })) as { results?: { error?: string }[] };
  for (const { error } of results) if (error !== undefined) printWarning(`${statement}: ${error}`);
}

function showProgress(text: string): void {
  replaceLine(process.stderr, text);
  // A warning overwrites the line.
  if (process.stderr.isTTY) writeRaw(process.stderr, '\r');
}
