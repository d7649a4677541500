import { parse } from 'csv-parse/sync';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { csvOf } from '../../../../dashboards/console/web/pages/explore/csv.ts';
import { rangeParams, viewOf } from '../../../../dashboards/console/web/pages/explore/view.ts';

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

  it('keeps its columns and starts no formula, also when split at semicolons or tabs', () => {
    const text = fc.string({ unit: fc.constantFrom(...'=+-@;,"\t\r\n a1') });
    const property = fc.property(text, text, (first, second) => {
      const csv = csvOf([[first, second, 1]]);
      const rows = parse(csv, { record_delimiter: '\r\n' }) as string[][];
      expect(rows.map((row) => row.map((cell) => cell.replaceAll("'", '')))).toEqual([[first, second, '1']]);
      for (const cell of [...rows[0]!, ...csv.split(/[;\t\r\n]/)]) expect(cell).not.toMatch(/^[\s"]*[=+\-@]/);
    });
    fc.assert(property, { seed: 30, numRuns: 500 });
  });
});

describe('the view in the URL', () => {
  const view = (search: string) => viewOf(new URLSearchParams(search));

  it('has devices, metrics and a range of any length', () => {
    expect(view('device=a&device=b&device=a&metric=co2&range=1000d')).toEqual({
      devices: ['a', 'b'],
      metrics: ['co2'],
      faults: [],
      range: { spanMs: 86_400_000_000 },
      preset: '1000d',
    });
    const { from, to } = rangeParams(1_000_000, 2_000_400);
    expect(view(`from=${from}&to=${to}`).range).toEqual({ fromMs: 1_000_000, toMs: 2_000_000 });
  });

  it.each(['range=soon', 'range=0h', 'from=2026-01-01', 'from=2026-02-01&to=2026-01-01', 'from=1&to=2'])(
    'reports %s and shows the last hour',
    (search) => expect(view(search)).toMatchObject({ range: { spanMs: 3_600_000 }, faults: [expect.any(String)] }),
  );

  it('reports devices past the limit', () => {
    const { devices, faults } = view([...'abcdefghi'].map((name) => `device=${name}`).join('&'));
    expect([devices.length, faults]).toEqual([8, ['Only the first 8 devices are shown.']]);
  });

  it('stops zooming at ten seconds and at 1970', () => {
    expect(rangeParams(-5e12, 1)).toMatchObject({ from: '1970-01-01T00:00:00Z', to: '1970-01-01T00:00:10Z' });
  });
});
