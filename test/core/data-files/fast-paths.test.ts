import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseDate, parseWritten } from '../../../core/data-files/csv/dates.ts';
import { parseFormatted, parseNumber } from '../../../core/data-files/csv/numbers.ts';
import { type CsvRecord, readRecords } from '../../../core/data-files/csv/records.ts';
import { FileReport } from '../../../core/data-files/index.ts';
import { messageOf } from '../../../core/errors/index.ts';
import { cases } from '../../support/tier.ts';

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

it('splits lines as csv-parse does, with the same line numbers and errors', async () => {
  const read = (batches: string[][], separator: string): Promise<CsvRecord[] | string> =>
    Readable.from(readRecords(batches, { separator, headerEnd: 0 }, new FileReport('a.csv')))
      .toArray()
      .then((records: CsvRecord[][]) => records.flat().slice(1), messageOf);
  const pieces = [
    'a',
    '1',
    'é',
    '"a"',
    '""',
    '"a|1"',
    '" 1 "',
    '"',
    '="0"',
    '|',
    '|',
    '|',
    '|',
    ' ',
    '\t',
    '\u00a0',
    '\0',
  ];
  const line = fc.tuple(textOf(pieces, 5), fc.constantFrom('\n', '\r\n', '\r')).map((parts) => parts.join(''));
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 4 }), fc.constantFrom(...',;\t '), async (given, separator) => {
      const batches = given.map((text) => [text.replaceAll('|', separator)]);
      // Compare the fast path with csv-parse, which reads the whole file if the first line has a stray quote.
      expect(await read([['a\n'], ...batches], separator)).toEqual(await read([['a"\n'], ...batches], separator));
    }),
    { seed: 3, numRuns: cases(1_000) },
  );
});
