import { resolve } from 'node:path';
import { io, printPaced } from '../../../core/base/command/io.ts';
import { count, oneLine, table } from '../../../core/base/command/output.ts';
import { replaceLine, writeRaw } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { assertImportFits, retentionNote, type StoreRemote } from '../../../core/clients/store-client/remote.ts';
import type { ImportPiece } from '../../../core/imports/bodies.ts';
import { underPresentNames } from '../../../core/imports/edited.ts';
import { hasForeignLines } from '../../../core/imports/influx-mapping.ts';
import type { KindSetting } from '../../../core/imports/kinds.ts';
import type { MeterRows } from '../../../core/imports/meter-rows.ts';
import { type ReadOptions, readImport } from '../../../core/imports/read.ts';
import { withLiveTypes } from '../../../core/imports/sources.ts';
import { storedHistory } from '../../../core/imports/stored-history.ts';
import { atStoredTimes } from '../../../core/imports/stored-times.ts';
import { openTextFile, printWarning } from '../../../core/inputs/data-files/index.ts';
import { saveUnits, type UnitChange } from '../../../core/inputs/data-files/units.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { ROLLUP_BUCKET_MS } from '../../../core/protocol/index.ts';
import { keepBytesOf, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { siteDecoding } from '../../offline/data-folder/decoding.ts';

const REFUSALS_MAX = 100;
const DEVICES_SHOWN = 5;
const SERIES_SHOWN = 30;

export interface ImportOptions extends ReadOptions {
  data: string;
  json: boolean;
  dryRun?: boolean;
}

type Mapping = { from: string; to: string; unit?: string; device?: string }[];

interface Written {
  lines: number;
  refusals: string[];
}

/** Exit code 1 if lines were rejected, or rows or values were skipped; the rest is stored. */
export async function storeImport(options: ImportOptions, path: string): Promise<number> {
  const file = openTextFile(path, { encoding: options.encoding, unreadable: 'USAGE' });
  const { report } = file;
  const { timeZone, site } = await siteDecoding(options.data);
  const { format, scaler, devices, series, kinds, units, meters, pieces } = await readImport(
    file,
    options,
    site,
    timeZone,
  );
  const moved = new Map<string, Set<string>>();
  const written = await (options.dryRun
    ? preview(pieces, options)
    : storePieces(pieces, options, moved, meters)
  ).finally(() => report.warnings.forEach(printWarning));
  const settings = kinds.settings(moved);
  if (!options.dryRun) await saveKinds(settings, options);
  for (const { unit, kind, ...key } of underPresentNames(units, moved)) if (kind) settings.push({ ...key, kind });
  const { skipped, warnings } = report;
  const list = () => callSite(options, METRIC_SETTINGS.list, { query: {} });
  const set = ({ site, device, ...body }: UnitChange) =>
    callSite(options, METRIC_SETTINGS.set, { params: { site, device }, body });
  const unset = options.dryRun ? [] : await saveUnits(underPresentNames(units, moved), list, set);
  unset.forEach(printWarning);
  warnings.push(...unset);
  const mapping: Mapping = format !== 'line-protocol' ? report.mapping : series.mapping;
  for (const { device } of mapping) if (device !== undefined) devices.add(device);
  if (options.json) {
    const result = {
      ...written,
      format,
      skipped,
      devices: [...devices],
      mapping,
      warnings,
      ...((options.kind || settings.length > 0) && { kinds: settings }),
    };
    io().stdout.write(`${JSON.stringify(result)}\n`);
  } else {
    printMapping(mapping, options.dryRun ? mapping.length : SERIES_SHOWN);
    for (const text of new Set(settings.map(({ metric, kind }) => `Kind of ${oneLine(metric, 120)}: ${kind}.\n`)))
      io().stderr.write(text);
    const shown = format !== 'line-protocol' ? [...devices] : [];
    if (!options.dryRun) io().stdout.write(`${summary(written, shown, skipped, scaler.untimed)}.\n`);
  }
  return written.refusals.length + skipped === 0 ? EXIT.ok : EXIT.failed;
}

function printMapping(mapping: Mapping, max: number): void {
  const rows = mapping.map(({ from, unit = '', device = [], to }) =>
    [from, unit, device, to].flat().map((cell) => oneLine(cell, 120)),
  );
  const headings =
    mapping[0]?.device === undefined ? ['COLUMN', 'UNIT', 'METRIC'] : ['SERIES', 'UNIT', 'DEVICE', 'METRIC'];
  if (rows.length > 0) io().stderr.write(`${table(headings, rows.slice(0, max))}\n`);
  if (rows.length > max) io().stderr.write(`… and ${count(rows.length - max)} more; --dry-run lists all.\n`);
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
    if (!json) await printPaced(`${piece.type === 'lines' ? '' : '# '}${piece.text}\n`);
  }
  return { lines, refusals: [] };
}

/** With `isQuiet`, the caller shows the progress. */
export async function storePieces(
  pieces: AsyncIterable<ImportPiece>,
  { data, db, isQuiet }: Pick<ImportOptions, 'data' | 'db'> & { isQuiet?: boolean },
  moved = new Map<string, Set<string>>(),
  meters?: MeterRows,
): Promise<Written> {
  const { withStores } = await import('../../offline/store/remote.ts');
  const { startRecomputing } = await import('../../clients/recomputing.ts');
  const { importEditor } = await import('../../clients/store-edits.ts');
  return withStores(resolve(data), 'import', async (stores) => {
    const [remote] = stores;
    const keepBytes = keepBytesOf(data);
    const endpoints = loadEndpoints(resolve(data));
    const edit = await importEditor(endpoints, moved, remote.select);
    if (meters && (db ?? remote.database) === remote.database) meters.stored = storedHistory(remote.select, edit);
    const place = (lines: string, isDeleting: boolean) => atStoredTimes(lines, remote.select, isDeleting);
    const written: Written = { lines: 0, refusals: [] };
    const unseen = new Set<string>();
    if (!isQuiet) showProgress('Reading …');
    for await (const piece of pieces) {
      if (piece.type === 'statement') {
        await execute(remote, piece.text);
        continue;
      }
      const { database = db ?? remote.database, policy } = piece.isReadings ? { database: remote.database } : piece;
      if (database !== remote.database && !hasForeignLines(piece.text)) unseen.add(database);
      const isLive = database === remote.database && !Object.hasOwn(ROLLUP_BUCKET_MS, policy ?? '');
      const typed = isLive && !outputOf(endpoints.store).isEmbedded ? withLiveTypes(piece.text) : piece.text;
      const text =
        database === remote.database ? await edit(typed, policy === undefined, piece.isRounded && place) : typed;
      if (outputOf(endpoints.store).isEmbedded) await assertImportFits(stores, text, keepBytes);
      const refusal = await remote.write(text, { db: database, ...(policy === undefined ? {} : { rp: policy }) });
      written.lines += piece.lines;
      if (refusal !== undefined && written.refusals.length < REFUSALS_MAX) written.refusals.push(refusal);
      else if (refusal !== undefined) printWarning(refusal);
      if (!isQuiet) showProgress(`${count(written.lines)} lines written …`);
    }
    showProgress('');
    for (const name of unseen)
      printWarning(`the console shows the database ${remote.database}, not ${name}, which --db or the file chose`);
    if (written.lines === 0) return written;
    await startRecomputing(resolve(data));
    const note = written.refusals.length === 0 ? await retentionNote(remote, db ?? remote.database) : undefined;
    if (note !== undefined) io().stderr.write(`${note}\n`);
    return written;
  }).finally(() => showProgress(''));
}

/** Runs a DDL statement. An error, such as a policy that exists with other settings, is only a warning: the points still fit. */
async function execute(remote: StoreRemote, statement: string): Promise<void> {
  const { results = [] } = (await remote.ask('POST', '/query', { q: statement })) as { results?: { error?: string }[] };
  for (const { error } of results) if (error !== undefined) printWarning(`${statement}: ${error}`);
}

function showProgress(text: string): void {
  replaceLine(io().stderr, text);
  // Returns the cursor to the start of the line, so that a warning overwrites the progress text.
  if (io().stderr.isTTY) writeRaw(io().stderr, '\r');
}

async function saveKinds(settings: readonly KindSetting[], options: { data: string }): Promise<void> {
  for (const { site, device, metric, kind } of settings) {
    await callSite(options, METRIC_SETTINGS.set, { params: { site, device }, body: { metric, kind } }).catch(
      (cause: unknown) => {
        if (!(cause instanceof LatticeError)) throw cause;
        throw new LatticeError(
          cause.code,
          `The readings are stored, but the kind of ${metric} on ${device} is not set: ${cause.message}`,
          {
            cause,
            remedy: 'While the site runs, repeat the import or use `lattice metric set --kind`.',
          },
        );
      },
    );
  }
}
