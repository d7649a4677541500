import { extname, resolve } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { io } from '../../../core/base/command/io.ts';
import { count } from '../../../core/base/command/output.ts';
import { replaceLine } from '../../../core/base/command/terminal.ts';
import { codeOf, EXIT, errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { callGateways, errorOf, openAtGateways } from '../../../core/clients/gateway-client/index.ts';
import * as history from '../../../core/history/index.ts';
import { type CsvDialect, csvDialect } from '../../../core/history/text-formats.ts';
import { EXPORT } from '../../../core/operations/export.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { pointToOtherSites } from '../../clients/other-sites.ts';
import { printJson, shutdownSignal } from '../../clients/site.ts';
import { openSink, type Sink } from './sink.ts';
import { tableEncoder } from './table.ts';

export type Format = 'csv' | 'ndjson' | 'parquet' | 'table';
export interface ExportOptions extends history.ExportRequest {
  data: string;
  json: boolean;
  site?: string | undefined;
  device?: string[] | undefined;
  metric?: string[] | undefined;
  format?: Format | undefined;
  locale?: string | undefined;
  output?: string | undefined;
}

const EXTENSIONS = new Map(
  Object.entries({ '.csv': 'csv', '.ndjson': 'ndjson', '.jsonl': 'ndjson', '.json': 'ndjson', '.parquet': 'parquet' }),
) as Map<string, Format>;
const OTHER_FORMATS = /^\.(?:xlsx?|ods|tsv|gz|zip|zst|xz)$/;
const PROBE_TIMEOUT_MS = 5_000;
const PROGRESS_MS = { terminal: 200, log: 5_000 };
/** Ends the standard output of a failed export, which cannot be taken back. Parquet then lacks its footer. */
const INCOMPLETE = {
  csv: 'INCOMPLETE: the export failed\n',
  ndjson: '{"error":"INCOMPLETE"}\n',
  parquet: '',
  table: '',
};

export function showConsumption(options: ExportOptions): Promise<number> {
  const { from, to, every, output, json, locale } = options;
  const format = options.format ?? ((output ?? locale) === undefined && !json ? 'table' : undefined);
  const range = (from ?? to ?? every) === undefined ? { from: '30d' } : {};
  return exportData({ ...options, ...range, format, every: every ?? '1d', onlyCounters: true });
}

/** Throws USAGE, UNREACHABLE, DISK_FAILED, or the store's error. */
export async function exportData(options: ExportOptions): Promise<number> {
  const { site, device, metric, from, to, every, counter, kind, onlyCounters, cost, above, below } = options;
  const output = options.output === '-' ? undefined : options.output;
  const format = formatOf({ ...options, output });
  const dialect = options.locale === undefined ? undefined : dialectOf(options.locale, format);
  if (counter !== undefined && every === undefined) throw new LatticeError('USAGE', '--counter needs --every.');
  if (kind !== undefined && every === undefined) throw new LatticeError('USAGE', '--kind needs --every.');
  // By default, V8 would grow its heap severalfold for this stream of short-lived rows.
  for (const flag of ['--semi-space-growth-factor=1', '--heap-growing-percent=30']) setFlagsFromString(flag);
  const endpoints = loadEndpoints(resolve(options.data));
  // Find a gateway that responds, because the export itself has no time limit.
  await callGateways(endpoints, GATEWAY.status, { timeoutMs: PROBE_TIMEOUT_MS }).catch((error: unknown) => {
    if (codeOf(error) !== 'OUT_OF_SCOPE') throw error;
  });
  const signal = shutdownSignal();
  const sink = await openSink(output, options.data);
  try {
    const body = { site, device, metric, from, to, every, counter, kind, onlyCounters, cost, above, below };
    const response = await openAtGateways(endpoints, EXPORT.readings, { body, signal });
    const { rows, warnings } = await writeExport(history.readEvents(response), format, sink, dialect);
    if (rows === 0) warnings.push('No readings in this time range.');
    for (const warning of warnings) io().stderr.write(`${warning}\n`);
    if (rows === 0) await pointToOtherSites(options);
    if (output !== undefined && options.json) printJson({ output, format, rows, warnings });
    else if (output !== undefined) io().stderr.write(`Exported ${count(rows)} rows to ${output}.\n`);
    return EXIT.ok;
  } catch (error) {
    await sink.abandon(INCOMPLETE[format]);
    if (codeOf(error) === 'USAGE') await pointToOtherSites(options);
    // A closed pipe is not an error, as in `| head`.
    if (errnoOf(sink.fault) === 'EPIPE') return EXIT.ok;
    if (!signal.aborted || sink.fault !== undefined) throw error;
    io().stderr.write('The export was interrupted.\n');
    return EXIT.failed;
  }
}

function formatOf({ format, output, json, every, locale }: ExportOptions): Format {
  const isTerminal = output === undefined && io().stdout.isTTY;
  if (format === 'parquet' && isTerminal) throw new LatticeError('USAGE', 'Parquet is binary; add --output FILE.');
  if (format !== undefined) return format;
  if (output === undefined) return json ? 'ndjson' : isTerminal && every !== undefined && !locale ? 'table' : 'csv';
  const extension = extname(output).toLowerCase();
  if (!OTHER_FORMATS.test(extension)) return EXTENSIONS.get(extension) ?? 'csv';
  throw new LatticeError('USAGE', `Lattice writes no ${extension} files. Use .csv, .ndjson or .parquet.`);
}

function dialectOf(locale: string, format: Format): CsvDialect {
  if (format !== 'csv') throw new LatticeError('USAGE', `--locale applies to CSV, not to the format ${format}.`);
  const dialect = csvDialect(locale);
  if (dialect !== undefined) return dialect;
  throw new LatticeError('USAGE', `--locale "${locale}" is unknown. Give a language tag, such as de, fr or en-GB.`);
}

async function writeExport(
  events: AsyncIterable<history.ExportEvent>,
  format: Format,
  sink: Sink,
  dialect?: CsvDialect,
) {
  const intervalMs = io().stderr.isTTY ? PROGRESS_MS.terminal : PROGRESS_MS.log;
  let [rows, devices, shownMs] = [0, 0, systemClock.monotonicMs()];
  let encoder: history.Encoder<string | Uint8Array> | undefined;
  // The header waits for the first row, so that a selection that matches nothing writes nothing.
  const begin = async (): Promise<void> => {
    if (rows > 0 || encoder === undefined) return;
    if (format === 'csv' && sink.isFile) await sink.write(history.BYTE_ORDER_MARK);
    await sink.write(encoder.head);
  };
  try {
    for await (const event of events) {
      if (event.type === 'error') throw errorOf(event) ?? new LatticeError('UNREACHABLE', event.detail);
      if (event.type === 'start') [encoder, devices] = [await encoderOf(format, event, dialect), event.devices];
      else if (event.type === 'end') {
        await begin();
        await sink.write(encoder?.end?.() ?? '');
        await sink.commit();
        return { rows, warnings: event.warnings };
      } else {
        if (event.rows.length > 0) await begin();
        await sink.write(encoder?.rows(event.rows) ?? '');
        rows += event.rows.length;
        if ((!sink.isFile && io().stdout.isTTY) || systemClock.monotonicMs() - shownMs < intervalMs) continue;
        shownMs = systemClock.monotonicMs();
        const progress = `${count(rows)} rows, device ${event.done + 1} of ${devices}`;
        if (io().stderr.isTTY) replaceLine(io().stderr, progress);
        else io().stderr.write(`${progress}\n`);
      }
    }
    throw new LatticeError('UNREACHABLE', 'The export has no end.');
  } finally {
    replaceLine(io().stderr);
  }
}

async function encoderOf(
  format: Format,
  start: history.ExportStart,
  dialect?: CsvDialect,
): Promise<history.Encoder<string | Uint8Array>> {
  if (format === 'parquet') return (await import('./parquet.ts')).parquetEncoder(start);
  if (format === 'csv') return history.csvEncoder(start, history.columnsOf(start), dialect);
  return { ndjson: history.ndjsonEncoder, table: tableEncoder }[format](start);
}
