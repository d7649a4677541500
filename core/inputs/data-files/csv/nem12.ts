/* AEMO's NEM12, in which Australian utilities hand out interval data. A 200 record names a meter's channel, and each 300 record is a day. */
import type { FileOptions } from '../options.ts';
import type { FileReport } from '../report.ts';
import { DAY_MINUTES } from './day-header.ts';
import type { Layout } from './layout.ts';
import { type CsvRecord, cellAt, sampleRecords } from './records.ts';

const clock = (minute: number): string => `${Math.floor(minute / 60)}:${String(minute % 60).padStart(2, '0')}`;

/** Returns a layout with a row for each interval; undefined for other files. Its rows throw FILE_INVALID. */
export function nem12Layout(head: readonly string[], options: FileOptions, report: FileReport): Layout | undefined {
  const start = head.slice(0, 3).map((line) => line.trim());
  // Some retailers omit the 100 record.
  if (!/^(?:100,NEM12,.*\n)?200,.*\n300,\d{8},/.test(start.join('\n'))) return undefined;
  // The market's time ignores daylight saving.
  const headings = [options.timeZone ? 'time' : 'time UTC+10:00', 'device', 'metric', 'value', 'unit'];
  const reshape = (): ((record: CsvRecord) => CsvRecord[]) => {
    let channel: string[] = [];
    return ({ cells, line }) => {
      if (cells[0] === '200') channel = cells;
      if (/^[12459]00$/.test(cellAt(cells, 0))) return [];
      const [, meter = '', , , suffix = '', , , unit = '', length] = channel;
      const [step, count] = [Number(length), DAY_MINUTES / Number(length)];
      const quality = cellAt(cells, 2 + count);
      if (cells[0] !== '300' || !/^[A-Z]/.test(quality) || /^[A-Z]/.test(cellAt(cells, 1 + count)))
        throw report.error(`expected a NEM12 record with a day's ${count} values`, line);
      const day = cellAt(cells, 1).replace(/^(\d{4})(\d\d)/, '$1-$2-');
      // The quality N marks zeros that stand for missing data.
      return (quality === 'N' ? [] : cells.slice(2, 2 + count)).map((value, at) => ({
        line,
        cells: [`${day} ${clock(at * step)} to ${clock((at + 1) * step)}`, meter, suffix, value, unit],
        width: headings.length,
      }));
    };
  };
  const sample = sampleRecords(head.slice(0, 100), ',').flatMap(reshape());
  return { separator: ',', headings, units: [], headerEnd: 0, sample, reshape, isUnpivoted: true };
}
