import { basename } from 'node:path';
import { type FileOptions, readTable, type TableRow, type TextFile } from '../inputs/data-files/index.ts';
import { deviceId } from '../protocol/index.ts';
import type { MeterRows } from './meter-rows.ts';

export interface HistoryOptions extends FileOptions {
  data: string;
  device?: string | undefined;
}

/** The rows of a CSV file that have values, in batches, each with a valid device id. Throws FILE_INVALID. */
export async function* csvHistory(
  file: TextFile,
  options: Omit<HistoryOptions, 'data'>,
  siteTimeZone: string,
  meters?: MeterRows,
): AsyncGenerator<Iterable<TableRow>> {
  const { report } = file;
  const table = await readTable(file, { ...options, defaultTimeZone: siteTimeZone });
  const { devices, batches } = table;
  if (options.device !== undefined && devices.filter(Boolean).length > 1) {
    throw report.error(
      `${report.option('device')} would merge the rows of ${devices.length} devices (${devices.slice(0, 3).join(', ')}); omit it, or name their column in ${report.option('drop')}`,
      undefined,
      'device',
      'drop',
    );
  }
  const fileName = file.reopen === undefined ? 'csv' : basename(report.name).replace(/\.\w+(\.gz)?$/i, '');
  const ids = new Map(devices.map((name) => [name, deviceId(options.device ?? (name || fileName))]));
  const former = (await meters?.formerNames(table, [...ids.values()][0] ?? deviceId(fileName))) ?? [];
  function* usable(rows: Iterable<TableRow>): Generator<TableRow> {
    for (const row of rows) {
      if (Object.keys(row.values).length === 0) continue;
      row.device = ids.get(row.device) ?? deviceId(row.device);
      for (const [metric, name] of former) {
        const { [metric]: value, ...others } = row.values;
        if (value !== undefined) row.values = { ...others, [name]: value };
      }
      yield row;
    }
  }
  async function* all(): AsyncGenerator<Iterable<TableRow>> {
    for await (const rows of batches) yield usable(rows);
  }
  yield* meters?.read(table, all()) ?? all();
}
