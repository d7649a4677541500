import { count } from '../base/command/output.ts';
import { headOf, type TextFile } from '../inputs/data-files/index.ts';
import { bodiesOf, type ImportPiece } from './bodies.ts';
import { hasForeignLines, type InfluxMapping, type MappingOptions, SERIES_MAX } from './influx-mapping.ts';
import type { TimestampScaler } from './sources.ts';

export interface LayoutOptions extends MappingOptions {
  db?: string;
  site?: string;
  layout?: 'both' | 'devices' | 'original';
}

/**
 * Yields a line protocol file unchanged, converted to readings, or both. The default keeps the original, since programs and
 * dashboards query it, and so never refuses a file. Options that cannot be followed throw FILE_INVALID, before the first piece
 * unless the file is a pipe.
 */
export async function* laidOut(
  file: TextFile,
  options: LayoutOptions,
  scaler: TimestampScaler,
  mapping: InfluxMapping,
): AsyncGenerator<ImportPiece> {
  const { report } = file;
  const { db, site, device, deviceColumn, metricColumn, rename, unit, drop } = options;
  const isSteered = [site, device, deviceColumn, metricColumn, rename, unit, drop].flat().some(Boolean);
  const isOwnExport = /^# DDL\s+CREATE DATABASE "/.test((await headOf(file, 2)).join(''));
  let layout = options.layout ?? (isSteered || (db === undefined && !isOwnExport) ? 'both' : 'original');
  if (layout === 'original' && isSteered) throw report.error('--layout original takes no options that map series');
  if (layout === 'devices' && db !== undefined) throw report.error("devices are in the site's database; omit --db");
  const check = (): void => {
    const tooMany = `it has over ${count(SERIES_MAX)} series; ${report.option('drop', 'TAG')} ignores a tag that identifies no sensor`;
    if (mapping.isFull && (isSteered || options.layout)) throw report.error(tooMany, undefined, 'drop');
    if (mapping.isFull) report.warn(`not all of it became devices, because ${tooMany}`);
    mapping.checkOptions();
  };
  if (layout !== 'original' && file.reopen !== undefined) {
    for await (const piece of bodiesOf(file.reopen())) if (piece.type === 'lines') mapping.survey(piece);
    check();
    if (mapping.isFull) layout = 'original';
  }
  for await (const piece of bodiesOf(file.lines, scaler)) {
    if (layout !== 'devices') yield piece;
    if (piece.type !== 'lines') continue;
    if (layout === 'original' && hasForeignLines(piece.text))
      report.warn('the console and the dashboards do not show these measurements; --layout both maps them to devices');
    const lines = layout === 'original' ? [] : mapping.readings(piece, layout === 'devices');
    const counted = layout === 'devices' ? piece.lines : 0;
    if (lines.length > 0) yield { ...piece, text: lines.join('\n'), lines: counted, isReadings: true };
  }
  check();
}
