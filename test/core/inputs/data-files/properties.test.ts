import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { cases } from '../../../support/tier.ts';
import { read } from './read.ts';

const RUNS = { numRuns: cases(200) };

const dateSpelling = fc.constantFrom<(date: Date) => string>(
  (date) => date.toISOString(),
  (date) => date.toUTCString(),
  (date) => date.toLocaleString('de-DE', { timeZone: 'UTC' }),
  (date) => String(date.getTime()),
);

it('reads the same table from every dialect, however its bytes are split', async () => {
  const file = fc.record({
    rows: fc.array(fc.tuple(fc.integer({ min: 1e9, max: 1.8e9 }), fc.integer()), { minLength: 1, maxLength: 8 }),
    separator: fc.constantFrom(',', ';', '\t', '|'),
    end: fc.constantFrom('\n', '\r\n', '\r'),
    title: fc.constantFrom([], [['Cellar, north; 2026'], []], [['Exported', '2026-01-01']]),
    locale: fc.constantFrom('en-US', 'de-DE', 'fr-FR', 'de-CH', 'sv-SE', 'en-IN'),
    encoding: fc.constantFrom('utf8' as const, 'utf16le' as const),
    bom: fc.constantFrom('', '\uFEFF'),
    spell: dateSpelling,
    chunkBytes: fc.integer({ min: 1, max: 64 }),
  });
  const property = fc.property(
    file,
    async ({ rows, separator, end, title, locale, encoding, bom, spell, chunkBytes }) => {
      const data = rows.map(([s, cents]) => [
        spell(new Date(s * 1_000)),
        (cents / 100).toLocaleString(locale, { minimumFractionDigits: 2 }),
      ]);
      const lines = [...title, ['time', '温度'], ...data].map((cells) =>
        cells.map((cell) => (cell.includes(separator) ? `"${cell}"` : cell)).join(separator),
      );
      const { timesMs, values } = await read(
        Buffer.from(bom + lines.join(end), encoding),
        bom || encoding === 'utf8' ? {} : { encoding: 'utf-16le' },
        chunkBytes,
      );
      expect(timesMs).toEqual(rows.map(([s]) => s * 1_000));
      expect(values).toEqual(rows.map(([, cents]) => ({ 温度: cents / 100 })));
    },
  );
  await fc.assert(property, RUNS);
});

it('reads any input deterministically, or refuses it with a code', async () => {
  const token = fc.constantFrom(
    ...'time|value|series|__proto__|,|,|;|\n|\n|"|#| |1|1,5|1e99|46095.5|1/2/26|2026-03-14|15:00|°C'.split('|'),
  );
  const text = fc
    .tuple(fc.constantFrom('', 'time,v\n2026-03-14,1\n'), fc.array(token, { size: 'medium' }))
    .map((parts) => parts.flat().join(''));
  const outcome = (content: string | Uint8Array) =>
    read(content).catch((error) => {
      expect(error).toMatchObject({ code: 'FILE_INVALID' });
      return error.message;
    });
  await fc.assert(
    fc.property(fc.oneof(text, text, fc.uint8Array()), async (content) => {
      expect(await outcome(content)).toEqual(await outcome(content));
    }),
    RUNS,
  );
});

it('either reads a value or reports its line', async () => {
  const time = fc.constantFrom('2026-03-14', '2026-13-40', '', 'Total', '12', '#REF!');
  const cell = fc.stringMatching(/^[-(<a]?\d[\d.,; ]{0,5}(W|kW|°F|x|e999)?$/);
  await fc.assert(
    fc.property(time, cell, async (when, value) => {
      const { values, warnings } = await read(`time;power\n2026-03-12;1\n2026-03-13;2\n${when};${value}`, {
        decimal: 'point',
      });
      expect(Number.isFinite(values[2]?.['power']) || warnings.includes('line 4:')).toBe(true);
    }),
    RUNS,
  );
});
