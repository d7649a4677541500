/* Converts an uploaded file. It posts each batch of lines and waits until that is stored, and then posts the result. */
import { once } from 'node:events';
import { parentPort, workerData } from 'node:worker_threads';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { lineEditor, underPresentNames } from '../../../core/imports/edited.ts';
import { readImport } from '../../../core/imports/read.ts';
import { storedHistory } from '../../../core/imports/stored-history.ts';
import { atStoredTimes } from '../../../core/imports/stored-times.ts';
import { FileReport, openTextFile } from '../../../core/inputs/data-files/index.ts';
import { type ParsedLine, parseLines } from '../../../core/inputs/line-protocol/index.ts';
import type { ImportResult } from '../../../core/operations/adding.ts';
import type { Upload } from './upload.ts';

const SERIES_MAX = 2_000;

const { name, contentBase64, options, known, timeZone, dryRun } = workerData as Upload;
const [report, bytes] = [new FileReport(name, 'form'), Buffer.from(contentBase64, 'base64')];
const file = openTextFile(name, { ...options, unreadable: 'USAGE', bytes, report });
const series = new Map<string, ImportResult['series'][number]>();

function summarize({ key, names, values, stamp }: ParsedLine): undefined {
  if (!key.startsWith('reading,')) return;
  if (stamp === undefined) throw report.error('a line has no timestamp');
  const [device, atMs] = [/,device=([^,]+)/.exec(key)?.[1] ?? '', Number(stamp / 1_000_000n)];
  for (const [at, metric] of names.entries()) {
    const value = typeof values[at] === 'string' ? null : Number(values[at]);
    const first = () => ({ device, metric, count: 0, fromMs: atMs, toMs: atMs, min: value, max: value });
    const each = series.getOrInsertComputed(`${device} ${metric}`, first);
    each.count++;
    [each.fromMs, each.toMs] = [Math.min(each.fromMs, atMs), Math.max(each.toMs, atMs)];
    if (value === null || each.min === null || each.max === null) [each.min, each.max] = [null, null];
    else [each.min, each.max] = [Math.min(each.min, value), Math.max(each.max, value)];
  }
  if (series.size > SERIES_MAX) throw report.error(`it has over ${SERIES_MAX} series; import it on the command line`);
}

async function ask(message: string | { query: string }) {
  parentPort!.postMessage(message);
  return (await once(parentPort!, 'message'))[0];
}

const result: ImportResult = { series: [], kinds: [], notes: [], isPartial: false };
try {
  // Forces the `devices` layout, which yields only readings of this site. An upload thus cannot run an InfluxQL statement or write to
  // another database.
  const asked = { ...options, kind: [options.kind ?? []].flat(), layout: 'devices' as const, takesOwn: true };
  const { pieces, kinds, units, meters } = await readImport(file, asked, known.site, timeZone);
  const moved = new Map<string, Set<string>>();
  const edit = lineEditor(known, moved, (text) => report.warn(text));
  meters.stored = storedHistory((query) => ask({ query }), edit);
  for await (const piece of pieces) {
    const lines = await edit(piece.text, true, async (named, isDeleting) => {
      parseLines(Buffer.from(named), { line: summarize, malformed() {} });
      return piece.type === 'lines' && piece.isRounded && !dryRun
        ? atStoredTimes(named, (query) => ask({ query }), isDeleting)
        : named;
    });
    await ask(lines);
  }
  Object.assign(result, { series: [...series.values()], kinds: kinds.settings(moved), isPartial: report.skipped > 0 });
  result.units = underPresentNames(units, moved);
  result.notes = report.warnings;
} catch (error) {
  if (!(error instanceof LatticeError)) throw error;
  result.question = { text: error.message, fields: error.facts?.fields ?? [] };
}
parentPort!.postMessage(result);
