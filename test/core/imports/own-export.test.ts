import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import * as history from '../../../core/history/index.ts';
import { csvDialect } from '../../../core/history/text-formats.ts';
import { type ReadOptions, readImport } from '../../../core/imports/read.ts';
import { openTextFile } from '../../../core/inputs/data-files/index.ts';
import { parseLines } from '../../../core/inputs/line-protocol/index.ts';
import { guessedKindOf, MEASUREMENTS } from '../../../core/protocol/index.ts';
import { linesOf } from '../../../store/engine/export.ts';
import { cases } from '../../support/tier.ts';
import { collect } from '../history/collect.ts';

/** The releases exported these files from `readings.lp`. The CSV and NDJSON of 0.4.0 are identical to those of 0.5.0. */
const fixture = (name: string): string => readFileSync(new URL(`exports/${name}`, import.meta.url), 'utf8');
const csv = (...rows: string[]): string =>
  `time,device,metric,value,unit,time_utc\n${rows.map((row, at) => `,${row},2026-01-01T00:00:0${at}.000Z\n`).join('')}`;

/** `values` are the raw readings that a store would hold afterwards. */
async function imported(content: string, options: ReadOptions = {}) {
  const file = openTextFile('export', { unreadable: 'USAGE', bytes: Buffer.from(content) });
  const { pieces, units } = await readImport(file, options, 'home', 'Asia/Tokyo');
  const text = (await collect(pieces))
    .flatMap((piece) => (piece.type === 'lines' && (piece.policy ?? 'autogen') === 'autogen' ? piece.text : []))
    .join('\n');
  const stored = new Map<string, string>();
  parseLines(Buffer.from(text), {
    malformed: expect.fail,
    line({ key, names, values, stamp }): undefined {
      const device = /^reading,device=(.*),site=home$/.exec(key)?.[1];
      for (const [at, name] of device ? names.entries() : [])
        stored.set(`${key} ${name} ${stamp}`, JSON.stringify([device, name, values[at], Number(stamp! / 1_000_000n)]));
    },
  });
  const { skipped, warnings } = file.report;
  return { values: [...stored.values()].sort(), text, units, skipped, warnings: warnings.join('\n') };
}

const NAMES = ['temperature', 'Temperature', 'tempF', 'energy_wh', 'value', 'a, b;=c', '-x', "'@", ' é (°F)', '7'];
const text = fc.oneof(
  fc.constantFrom(
    '',
    '42',
    '-1.5',
    '1,5',
    '007',
    '1e+21',
    '1e-7',
    'true',
    'NaN',
    "'-x",
    '\n# DDL\n',
    'e\u0301',
    'a\n\uFEFFb\r\uFEFF\n',
    'a\n'.repeat(30),
  ),
  fc.string({ unit: fc.constantFrom(...'=+-@＝;,\'"\\\t\r\n\0\u2028\u200B\uFEFF #a1.😀') }),
);
const number = fc.oneof(
  fc.constantFrom(-127, -999, 12.125),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0),
);
const reading = fc.record({
  device: fc.constantFrom('shed', 'Shed', '007', '-a'),
  ms: fc.oneof(fc.constantFrom(1_792_888_200_250, 1_792_891_800_250), fc.integer({ min: 0, max: 4e12 })),
  entry: fc.oneof(
    fc.tuple(fc.constantFrom(...NAMES), number),
    fc.tuple(fc.constantFrom(...[...NAMES, 'time', 'device', 'boot', 'x_text'].map((name) => `${name}_text`)), text),
  ),
});

it('imports any readings unchanged from each text format', async () => {
  const zones = fc.constantFrom('UTC', 'Europe/Berlin', 'America/St_Johns');
  const property = fc.property(fc.array(reading, { minLength: 1 }), zones, async (readings, timeZone) => {
    const of = (name: string) => readings.filter(({ device }) => device === name).sort((a, b) => a.ms - b.ms);
    const source: history.Source = {
      hasRollups: false,
      devices: async () => [...new Set(readings.map(({ device }) => device))],
      fields: async (device) => new Map(of(device).map(({ entry }) => [entry[0], typeof entry[1] === 'number'])),
      firstMs: async () => 0,
      lastPositiveMs: async () => undefined,
      async *rows({ device, fields }) {
        yield of(device).map(({ ms, entry }) => [ms, ...fields.map((name) => (name === entry[0] ? entry[1] : null))]);
      },
    };
    const events = await collect(history.exportEvents({}, { source, timeZone, nowMs: 0, describe: () => ({}) }));
    const start = events[0] as history.ExportStart;
    const rows = events.flatMap((event) => (event.type === 'rows' ? event.rows : []));
    // Released programs know the field `x_text_text` as `x_text`.
    expect(rows.join()).not.toMatch(/x_text_text|boot_text/);
    const lines = readings.map(({ device, ms, entry: [name, value] }, at) =>
      linesOf(
        `reading,device=${device},site=home`,
        [{ name, type: typeof value } as never],
        [[BigInt(ms) * 1_000_000n + BigInt(at), value]],
      ),
    );
    const dump = `# DDL\nCREATE DATABASE "lattice"\n# DML\n${lines.join('')}`;
    const files = [history.ndjsonEncoder(start).rows(rows), events.map(history.eventLine).join(''), dump];
    for (const dialect of ['en', 'de', 'de-CH'].map(csvDialect)) {
      const plain = history.csvEncoder(start, undefined, dialect);
      const labeled = history.csvEncoder(start, [...history.columnsOf(start), 'name', 'location'], dialect);
      files.push(plain.head + plain.rows(rows));
      files.push(history.BYTE_ORDER_MARK + labeled.head + labeled.rows(rows.map((row) => [...row, 'A; b', '1.5'])));
    }
    const values = readings.map(({ device, entry, ms }) => JSON.stringify([device, ...entry, ms])).sort();
    for (const file of files) expect(await imported(file), file).toMatchObject({ values, skipped: 0 });
    expect((await imported(dump, { layout: 'devices', takesOwn: true })).values).toEqual(values);
  });
  await fc.assert(property, { seed: 94, numRuns: cases(300) });
});

it.each(['0.5.0.csv', '0.5.0-de.csv', '0.5.0.ndjson', '0.4.0.lp', '0.5.0.lp'])('imports %s unchanged', async (name) => {
  const { values } = await imported(fixture('readings.lp'), { layout: 'original' });
  expect(values).toHaveLength(19);
  expect(await imported(fixture(name))).toMatchObject({ values, skipped: 0 });
});

it('names what is ambiguous in an old file, and takes the option that settles it', async () => {
  const file = csv('a,id,42,', 'a,version,1.2,', 'a,version,1.2.1,');
  expect((await imported(file)).warnings).toMatch(/"id" is read as numbers.*"version" .* as text/s);
  expect((await imported(file, { rename: ['id=id_text'] })).text).toContain(' id_text="42"');
});

it('has no warning for an ordinary export', async () => {
  expect((await imported(csv('a,relay,1,', 'a,tempF,75,', 'a,id,"42",', "a,trend,'-falling,"))).warnings).toBe('');
});

it.each(['0.5.0.csv', '0.5.0.ndjson', 'readings.lp'])('joins copies of %s with byte order marks', async (name) => {
  const [plain, marked] = [fixture(name), `\uFEFF${fixture(name).replace(/^\uFEFF/, '')}`];
  expect(await imported(marked + marked)).toEqual({ ...(await imported(plain + plain)), skipped: 0 });
});

it("reads another program's file with the same headings", async () => {
  const file =
    'time,device,metric,value,unit,time_utc\n2026-01-01T01:00:00+01:00,a,Temperature,212,°F,2026-01-01 00:00:00\n';
  expect((await imported(file)).values).toContain('["a","temperature",100,1767225600000]');
  const rows = ['x', 'y'].map((channel, at) => `2026-01-01T00:00:00Z,a,level,${at},,2026-01-01T00:00:00Z,${channel}\n`);
  const { text } = await imported(`Time,Device,Metric,Value,Unit,Time UTC,Channel\n${rows.join('')}`);
  expect(text).toMatch(/device=a\.x,.*device=a\.y,/s);
});

it("lets an upload write only this site's readings, with a gateway's names and types", async () => {
  const keys = [
    'reading,device=a,site=home',
    'reading,device=a,site=barn',
    'reading,device=a,site=home,x=1',
    `${MEASUREMENTS.sensors},device=a,site=home`,
  ];
  const file = keys.map(
    (key) => `${key} level="low",count=1i,mode_text=1,site="barn",device=1,seq=1i 1700000000000000000\n`,
  );
  const { text } = await imported(file.join(''), { layout: 'devices', takesOwn: true });
  expect(text).toBe('reading,device=a,site=home level_text="low",count=1 1700000000000000000');
  expect((await imported(csv('a,site,1,', 'a,device,1,', 'a,seq,1,'))).values).toEqual([]);
});

it('reads an export that a spreadsheet has rearranged', async () => {
  const file = 'Value,Time UTC,Time,Device,Metric,Unit\r\n"21,5",2026-01-01T00:00:00Z,1.1.26,a ,tempF,\r\n';
  expect((await imported(file)).warnings).toMatch(/as text.*--decimal/);
  expect((await imported(file, { decimal: 'comma' })).values).toEqual(['["a","tempF",21.5,1767225600000]']);
});

it('keeps aggregates apart from readings and meters', async () => {
  const meter = ',shed,energy,,,,,5,kWh,,2026-10-25T00:00:00.000Z,7,2,\n';
  const { values, text, warnings } = await imported(fixture('0.5.0-hourly.csv') + meter);
  expect(text).toMatch(/temperature\.mean=-57.4375 .* energy\.consumption=5 /s);
  expect(warnings).toContain('not readings');
  for (const [, name] of values.map((each) => JSON.parse(each)))
    expect([name, guessedKindOf(name)]).toEqual([expect.stringContaining('.'), 'measurement']);
});

it('follows the options, and refuses those that would merge series', async () => {
  const file = csv('a,tempF,212,°F', 'a,depth,1,cm', 'a,depth,-9,cm', 'a,x,1,');
  const { text, units } = await imported(file, {
    device: 'b',
    rename: ['tempF=temperature'],
    drop: ['x'],
    missing: ['-9'],
  });
  expect(text).toMatch(/^reading,device=b,site=home temperature=100 \d+\n\S+ depth=1 \d+$/);
  expect(units).toEqual([{ site: 'home', device: 'b', metric: 'depth', unit: 'cm' }]);
  await expect(imported(file, { rename: ['x=depth'] })).rejects.toThrow('merge');
  await expect(imported(fixture('0.5.0.ndjson'), { device: 'b' })).rejects.toThrow('merge');
});

it.each([
  `${csv('a,x,1,')}INCOMPLETE: the export failed\n`,
  csv('a,x,1,', 'a,x,2,').slice(0, -5),
  `${fixture('0.5.0.ndjson')}{"error":"INCOMPLETE"}\n`,
  history.eventLine({ type: 'start', timeZone: 'UTC', devices: 1 }),
])('reports export %# as cut short', async (file) => {
  expect((await imported(file)).skipped).toBe(1);
});
