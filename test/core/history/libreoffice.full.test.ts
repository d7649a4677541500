import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ExportRow } from '../../../core/history/index.ts';
import { BYTE_ORDER_MARK, csvDialect, csvEncoder } from '../../../core/history/text-formats.ts';
import { run } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';

const NUMBERS = [12.125, -18.5, 1.2, 1_013.25, 81_212, 0, 1.5e-7];
/** Windows language identifiers, by which the CSV filter takes its locale. */
const LANGUAGE = { english: 1_033, german: 1_031 };
const UTF_8 = 76;

describeWithPeers('LibreOffice', ['/usr/lib/libreoffice/program/libsclo.so'], () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-calc-'));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  /** Opens an export for `locale` in Calc, and returns the sheet as XML, and its numeric cells. */
  async function open(locale: string, separator: string, language: number) {
    const { head, rows } = csvEncoder(
      { type: 'start', timeZone: 'Europe/Berlin', devices: 1 },
      undefined,
      csvDialect(locale),
    );
    const readings = [...NUMBERS, '=1+1'].map(
      (value): ExportRow => [Date.parse('2026-03-01T09:30Z'), 'cellar', 'temperature', value, '°C'],
    );
    const name = `${locale}-${language}`;
    writeFileSync(join(folder, `${name}.csv`), BYTE_ORDER_MARK + head + rows(readings));
    const filter = `--infilter=CSV:${separator.charCodeAt(0)},34,${UTF_8},1,,${language}`;
    const options = [`-env:UserInstallation=file://${folder}/profile`, '--headless', filter, '--convert-to', 'fods'];
    expect(await run('soffice', [...options, `${name}.csv`], '', { cwd: folder })).toMatchObject({ code: 0 });
    const sheet = readFileSync(join(folder, `${name}.fods`), 'utf8');
    return { sheet, numbers: [...sheet.matchAll(/"float" office:value="(.*?)"/g)].map(([, value]) => Number(value)) };
  }

  it.each([
    ['en', ',', LANGUAGE.english],
    ['de', ';', LANGUAGE.german],
  ])('reads the export for %s as numbers, dates and text', async (locale, separator, language) => {
    const { sheet, numbers } = await open(locale, separator, language);
    expect(numbers).toEqual(NUMBERS);
    expect(sheet).toContain('office:date-value="2026-03-01T10:30:00"');
    expect(sheet).toContain('>°C<');
    expect(sheet).not.toContain('table:formula');
  });

  it('misreads the English export in German, which shows that it follows the locale', async () => {
    expect((await open('en', ',', LANGUAGE.german)).numbers[0]).toBe(12_125);
  });
});
