import { Readable } from 'node:stream';
import { parse } from 'csv-parse/sync';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { csvEncoder, type ExportRow, ndjsonEncoder, readEvents } from '../../../core/history/index.ts';
import { csvCell, csvDialect } from '../../../core/history/text-formats.ts';
import { cases } from '../../support/tier.ts';
import { read as readCsv } from '../inputs/data-files/read.ts';
import { collect } from './collect.ts';

const csvOf = (rows: (string | number)[][]): string =>
  rows.map((row) => `${row.map((cell) => csvCell(cell)).join()}\r\n`).join('');

describe('the CSV file', () => {
  it.each([
    '=1+1',
    '+1',
    '-2+3',
    '-18',
    '@SUM(A1)',
    ' =1',
    '\t=1',
    '\r=1',
    '\u0000=1',
    '＝1',
    '=HYPERLINK("http://x","y")',
  ])('marks the text %j as text', (text) => {
    const [[cell]] = parse(csvOf([[text]])) as [[string]];
    expect(cell[0]).toBe("'");
    expect(cell.replaceAll("'", '')).toBe(text);
  });

  it('keeps numbers and ordinary text as they are', () => {
    expect(csvOf([[-18.5, 0, -1e-7, 'freezer-1', '°C', 'a "b", c']])).toBe(
      '-18.5,0,-1e-7,freezer-1,°C,"a ""b"", c"\r\n',
    );
  });

  it('keeps its columns and starts no formula, also when split at semicolons or tabs', async () => {
    const text = fc.string({ unit: fc.constantFrom(...'=+-@;,"\t\r\n a1') });
    const property = fc.property(text, text, (first, second) => {
      const csv = csvOf([[first, second, 1]]);
      const rows = parse(csv, { record_delimiter: '\r\n' }) as string[][];
      expect(rows.map((row) => row.map((cell) => cell.replaceAll("'", '')))).toEqual([[first, second, '1']]);
      for (const cell of [...rows[0]!, ...csv.split(/[;\t\r\n]/)]) expect(cell).not.toMatch(/^[\s"]*[=+\-@]/);
    });
    await fc.assert(property, { seed: 30, numRuns: cases(500) });
  });
});

describe('CSV in a locale', () => {
  const start = { type: 'start', timeZone: 'Europe/Berlin', devices: 1 } as const;

  it.each([
    [';,', 'de DE de-AT de_DE.UTF-8 de_DE@euro fr nl pt-BR es sv'],
    [',.', 'en en-GB es-MX ja ar-EG C.UTF-8'],
    [';.', 'de-CH it_CH'],
    ['', 'german xx de,fr '],
  ])('has the marks "%s" in %s', (marks, locales) => {
    for (const locale of locales.split(' '))
      expect(Object.values(csvDialect(locale) ?? {}).join(''), locale).toBe(marks);
  });

  it('keeps the points in text, and starts no formula after a comma', () => {
    const cells = [-12.125, 'v1.2', 'a;b', 'a,=1', null].map((cell) => csvCell(cell, csvDialect('de')));
    expect(cells).toEqual(['-12,125', 'v1.2', '"a;b"', `"a,'=1"`, '']);
  });

  it.each(['en', 'de', 'de-CH'])('is read back from %s, also if each number could be grouped', async (locale) => {
    const { head, rows } = csvEncoder(start, undefined, csvDialect(locale));
    const number = fc.oneof(
      fc.integer({ min: -99_000, max: 99_000 }).map((whole) => whole / 1_000),
      fc.constantFrom(1.5e-7, 2.5e21),
    );
    const property = fc.property(fc.array(number, { minLength: 1, maxLength: 3 }), async (numbers) => {
      const readings = numbers.map((value, at): ExportRow => [1.8e12 + at, 'tank', 'level', value, '']);
      const { values } = await readCsv(head + rows([...readings, [1.8e12, 'tank', 'firmware', '1.2', '']]));
      expect(values.slice(0, -1)).toEqual(numbers.map((level) => ({ level })));
    });
    await fc.assert(property, { seed: 51, numRuns: cases(40), examples: [[[12.125]]] });
  });
});

it('tells apart the hour that daylight saving repeats', () => {
  const start = { type: 'start', timeZone: 'America/St_Johns', devices: 1 } as const;
  const rows = ['03:45:00.007', '04:45:00.000'].map(
    (time): ExportRow => [Date.parse(`2026-11-01T${time}Z`), 'a', 't', -1, '°C'],
  );
  expect(csvEncoder(start).head + csvEncoder(start).rows(rows)).toBe(`time,device,metric,value,unit,time_utc
2026-11-01 01:15:00,a,t,-1,°C,2026-11-01T03:45:00.007Z
2026-11-01 01:15:00,a,t,-1,°C,2026-11-01T04:45:00.000Z
`);
  const objects = ndjsonEncoder(start)
    .rows(rows)
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(objects.map(({ time }) => time)).toEqual(['2026-11-01T01:15:00.007-02:30', '2026-11-01T01:15:00.000-03:30']);
  expect(objects[0]).toMatchObject({ ts: rows[0]?.[0], device: 'a', metric: 't', value: -1, unit: '°C' });
});

it('keeps the positions of the columns that 0.3.0 wrote', () => {
  const { head, rows } = csvEncoder({ type: 'start', timeZone: 'UTC', everyMs: 1_000, devices: 1 });
  expect(head).toBe('time,device,metric,min,mean,max,count,consumption,unit,note,time_utc,import,export,coverage\n');
  expect(rows([[0, 'a', 't', 1, 2, 3, 4, null, 'W', 'partial', null, null, 0.5]])).toBe(
    '1970-01-01 00:00:00,a,t,1,2,3,4,,W,partial,1970-01-01T00:00:00.000Z,,,0.5\n',
  );
});

it('reads events across any chunks, and takes a response that is cut short for an error', async () => {
  const events = [
    { type: 'rows', done: 0, rows: [[1, 'a', 't', 2, '°C']] },
    { type: 'end', warnings: [] },
  ];
  const bytes = Buffer.from(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
  const read = (...chunks: Buffer[]) =>
    collect(readEvents(new Response(Readable.toWeb(Readable.from(chunks)) as ReadableStream)));
  for (let at = 0; at < bytes.length; at++) {
    expect(await read(bytes.subarray(0, at), bytes.subarray(at))).toEqual(events);
    expect((await read(bytes.subarray(0, at))).at(-1)).toMatchObject({ type: 'error', code: 'UNREACHABLE' });
  }
});
