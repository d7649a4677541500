import { HEAD_LINES, separatorsOf } from '../../core/inputs/data-files/csv/layout.ts';
import { type CsvRecord, csvHeadOf, readRecords, sampleRecords } from '../../core/inputs/data-files/csv/records.ts';
import type { TextFile } from '../../core/inputs/data-files/text-file.ts';

/**
 * Opens a table without times, whose header is known by the heading of its key column. `rankOf` is 0 for the likeliest such heading, and
 * negative for any other text. Undefined if no row has one.
 */
export async function readHeadedList(file: TextFile, rankOf: (heading: string) => number) {
  const head = (await csvHeadOf(file, HEAD_LINES)).map((line) => line.replace(/^#\s*/, ''));
  const separators = separatorsOf(head, {}).filter((each) => each !== ' ');
  const candidates = separators
    .toReversed()
    .flatMap((separator) =>
      sampleRecords(head, separator).flatMap((header) =>
        header.cells.flatMap((cell, keyColumn) =>
          rankOf(cell) < 0 ? [] : { separator, header, keyColumn, rank: rankOf(cell) },
        ),
      ),
    );
  // A row of one cell may be a title.
  const isLone = ({ cells }: CsvRecord): number => Number(cells.length === 1);
  const [found] = candidates.sort(
    (a, b) => isLone(a.header) - isLone(b.header) || a.header.line - b.header.line || a.rank - b.rank,
  );
  if (found === undefined) return undefined;
  const { separator, header } = found;
  for (const { line, cells } of sampleRecords(head.slice(0, header.line - 1), separator))
    if (!/^sep=/i.test(cells[0] ?? '')) file.report.warn('skipped text above the header', line, cells.join(separator));
  return { ...found, records: readRecords(file.lines, { separator, headerEnd: header.line }, file.report) };
}
