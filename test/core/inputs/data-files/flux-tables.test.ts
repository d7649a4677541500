import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { read, sample } from './read.ts';

const FILE = readFileSync(sample('influx2-tables.csv'), 'utf8');
const TABLES = FILE.trim().split(/\r?\n\r?\n/);
const table = (header: string, ...rows: string[]): string =>
  `,result,table,_time,${header}\n${rows.map((row, at) => `,,${at},2026-10-05T06:00:00Z,${row}\n`).join('')}\n`;

async function readingsOf(content: string): Promise<string[]> {
  const { rows, warnings } = await read(content);
  expect(warnings).toBe('');
  return [...new Set(rows.map(({ device, values }) => `${device} ${Object.entries(values)}`))].sort();
}

it.each([
  ['as exported', FILE],
  ['in the other order', TABLES.toReversed().join('\n\n')],
  ['without annotations', FILE.replace(/^#.*\r?\n/gm, '')],
  ['with a long first table', FILE.replace(/^,,0.*\r?\n/m, (row) => row.repeat(600))],
  ['with a default for a tag', FILE.replace(',fridge', ',').replace(/#default.*/, '$&fridge')],
])('reads several tables %s', async (_, content) => {
  expect(await readingsOf(content)).toEqual(['fridge temperature,4.5', 'office humidity,55']);
});

// biome-ignore format: one file per line
it.each([
  ['a model as the sensor', table('_value,_field,sensor', '1,co2,scd') + table('_value,_field,floor,sensor', '2,co2,1,scd', '3,co2,2,scd'), ['scd co2,1', 'scd.1 co2,2', 'scd.2 co2,3']],
  ['no shared tag', table('_value,_field,box', '1,co2,a') + table('_field,_value,host', 'mode,eco,b'), ['a co2,1', 'b mode,eco']],
  ['several results', ['mean', 'max'].map((result, at) => `#default,${result}\n${table('_value,_field,box', `${at},level,a`)}`).join(''), ['a level,0', 'a level_max,1']],
  ['pivoted fields', table('device,co2', 'a,1') + table('voc,device', '2,b'), ['a co2,1', 'b voc,2']],
  ['the same tags', table('_value,_field,floor,sensor', '1,co2,1,a') + table('_value,_field,floor,sensor', '2,voc,1,a'), ['1.a co2,1', '1.a voc,2']],
])('reads tables with %s', async (_, content, readings) => {
  expect(await readingsOf(content)).toEqual(readings);
});

it('refuses an export that ends in an error', async () => {
  await expect(read(`${FILE}\n#datatype,string,long\n,error,reference\n,out of memory,576`)).rejects.toThrow(
    'incomplete',
  );
});
