import { type Info, parse } from 'csv-parse/sync';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { chunksOf } from '../../../../core/base/structures/index.ts';
import { parseDate, parseWritten } from '../../../../core/inputs/data-files/csv/dates.ts';
import { parseFormatted, parseNumber } from '../../../../core/inputs/data-files/csv/numbers.ts';
import { readRecords } from '../../../../core/inputs/data-files/csv/records.ts';
import { FileReport } from '../../../../core/inputs/data-files/index.ts';
import { cases } from '../../../support/tier.ts';

const textOf = (pieces: string[], maxLength: number) =>
  fc.array(fc.constantFrom(...pieces), { maxLength, size: 'max' }).map((parts) => parts.join(''));

it('reads a plain number as the general parser does', async () => {
  const cell = fc.oneof(
    textOf([...'0123456789', '0', '.', ',', '-'], 9),
    fc.stringMatching(/^-?[0-9]{1,9}[.,][0-9]{1,9}$/),
  );
  await fc.assert(
    fc.property(cell, (text) => void expect(parseNumber(text)).toEqual(parseFormatted(text))),
    { seed: 1, numRuns: cases(3_000) },
  );
});

it('reads a numeric timestamp as the general parser does', async () => {
  const cell = fc.stringMatching(
    /^(20[0-9]{2}|[0-3]?[0-9])[-./][01]?[0-9][-./](20[0-9]{2}|[0-3][0-9])[T ][0-2]?[0-9]:[0-6][0-9](:[0-6][0-9]([.,][0-9]{1,10})?)?(Z|[+-]0[0-9]:?[03]0)?$/,
  );
  await fc.assert(
    fc.property(cell, (text) => void expect(parseDate(text)).toEqual(parseWritten(text))),
    { seed: 2, numRuns: cases(3_000) },
  );
});

it('splits lines as csv-parse does, with the same line numbers, wherever a batch ends', async () => {
  const quoted = textOf(['a', '|', ' ', '""', '\n', '| ""'], 4).map((text) => `"${text}"`);
  const cell = fc.tuple(
    textOf([' '], 2),
    fc.oneof(quoted, fc.constantFrom('', 'é', '1 2', '5" pipe')),
    textOf([' '], 1),
  );
  const row = fc.array(cell, { maxLength: 4 }).map((cells) => `${cells.map((parts) => parts.join('')).join('|')}\n`);
  await fc.assert(
    fc.property(
      fc.array(row),
      fc.constantFrom(...',;'),
      fc.integer({ min: 1, max: 4 }),
      async (rows, separator, size) => {
        const text = rows.join('').replaceAll('|', separator);
        const batches = [...chunksOf(text.split(/(?<=\n)/), size)];
        const read = readRecords(batches, { separator, headerEnd: 0 }, new FileReport('a.csv'));
        const options = { delimiter: separator, trim: true, relax_quotes: true, relax_column_count: true, info: true };
        const expected = (parse(text, options) as unknown as { record: string[]; info: Info }[])
          .map(({ record, info }) => ({
            line: info.lines,
            cells: record.map((each) => each.trim()),
            width: record.length,
          }))
          .map((record) => ({ ...record, cells: record.cells.slice(0, record.cells.findLastIndex(Boolean) + 1) }));
        expect((await Array.fromAsync(read)).flat()).toEqual(expected.filter(({ cells }) => cells.length > 0));
      },
    ),
    { seed: 3, numRuns: cases(1_000) },
  );
});
