import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { regexSize } from '../../../store/influxql/limits.ts';
import { PASSWORD, startEmbedded, type TestServer, USERNAME } from '../servers.ts';

let server: TestServer;
const headers = { authorization: basicAuthHeader(USERNAME, PASSWORD) };

async function query(q: string) {
  const response = await fetch(`${server.url}/query`, {
    method: 'POST',
    headers,
    body: new URLSearchParams({ db: 'd', q }),
  });
  const { error, results } = await response.json();
  return { status: response.status, error: error ?? results[0].error, values: results?.[0].series?.[0].values };
}

beforeAll(async () => {
  server = await startEmbedded();
  await query('CREATE DATABASE d');
  const body = 'm,device=s7 v=1 1\nm,device=s9999 v=2 2\nm,device=other v=40000 3';
  await fetch(`${server.url}/write?db=d`, { method: 'POST', headers, body });
});
afterAll(() => server.stop());

const chain = (length: number, between: string, term: (at: number) => string): string =>
  Array.from({ length }, (_, at) => term(at)).join(between);
const devices = chain(10_000, ' OR ', (at) => `device = 's${at}'`);
const sumOf = (length: number, name = 'v'): string => chain(length, '+', () => name);
const subqueries = (levels: number, field = 'v'): string =>
  `${`SELECT ${field} FROM (`.repeat(levels)}SELECT v FROM m WHERE v = 1${')'.repeat(levels)}`;

it.each([
  ['10,000 tags joined by OR', `SELECT sum(v) FROM m WHERE time > 0 AND (${devices})`, 3],
  ['10,000 fields joined by OR', `SELECT sum(v) FROM m WHERE ${chain(10_000, ' OR ', (at) => `v = ${at}`)}`, 3],
  ['10,000 terms joined by AND', `SELECT sum(v) FROM m WHERE ${chain(10_000, ' AND ', (at) => `v != ${at}`)}`, 40_000],
  [
    '10,000 excluded tags',
    `SELECT sum(v) FROM m WHERE ${chain(10_000, ' AND ', (at) => `device != 's${at}'`)}`,
    40_000,
  ],
  ['a list of two tags', `SELECT sum(v) FROM m WHERE device = 's7' OR room = 'other'`, 1],
  ['a list with a missing tag', `SELECT sum(v) FROM m WHERE room = 'a' OR room = ''`, 40_003],
  ['AND within OR', `SELECT sum(v) FROM m WHERE ${chain(5_000, ' OR ', (at) => `v = 1 AND device = 's${at}'`)}`, 1],
  ['a long condition over a subquery', `SELECT sum(v) FROM (SELECT v FROM m GROUP BY device) WHERE ${devices}`, 3],
  ['10,000 alternatives', `SELECT sum(v) FROM m WHERE device =~ /^(${chain(10_000, '|', (at) => `s${at}`)})$/`, 3],
  ['1,000 additions', `SELECT ${sumOf(1_001)} FROM m WHERE v = 1`, 1_001],
  ['200 parentheses', `SELECT ${'('.repeat(200)}v${')'.repeat(200)} FROM m WHERE v = 1`, 1],
  ['20 subqueries', subqueries(20), 1],
  ['20 subqueries of 1,000 additions', subqueries(20, `v${'+1'.repeat(1_000)} AS v`), 20_001],
])('runs %s', async (_what, text, value) => {
  expect(await query(text)).toMatchObject({ status: 200, error: undefined, values: [[expect.anything(), value]] });
});

it('runs a long condition in SHOW, and the deepest query over a name that nothing has', async () => {
  expect((await query(`SHOW TAG VALUES WITH KEY = device WHERE ${devices}`)).values).toHaveLength(2);
  expect(await query(subqueries(20, `x${'+1'.repeat(1_000)} AS x`))).toEqual({ status: 200 });
});

it.each([
  ['1,001 additions', `SELECT ${sumOf(1_002)} FROM m`, /1000 operators/],
  ['100,000 additions', `SELECT v FROM m WHERE time > ${sumOf(100_000, '1')}`, /1000 operators/],
  ['chains within chains', `SELECT ${'('.repeat(100)}v${`${'+1'.repeat(900)})`.repeat(100)} FROM m`, /1000 operators/],
  ['chained comparisons', `DELETE FROM m WHERE ${chain(50_000, '=', () => 'v')}`, /1000 operators/],
  ['201 parentheses', `SELECT ${'('.repeat(201)}v${')'.repeat(201)} FROM m`, /200 levels/],
  ['100,000 signs', `SELECT ${'- '.repeat(100_000)}v FROM m`, /200 levels/],
  ['nested calls', `SELECT ${'abs('.repeat(50_000)}v FROM m`, /200 levels/],
  ['21 subqueries', subqueries(21), /20 levels/],
  ['nested groups', `SELECT v FROM /${'('.repeat(2_000)}m${')'.repeat(2_000)}/`, /nests too deeply/],
  ['repetitions that multiply', `SELECT v FROM /${'a{1000}'.repeat(3_000)}/`, /262144 characters/],
  ['unfinished class names', `SELECT v FROM /${'[[:'.repeat(80_000)}/`, /262144 characters/],
  ['many quantifiers', `SELECT v FROM /${'a*'.repeat(100_000)}/`, /262144 characters/],
  ['many case-folded ranges', `SELECT v FROM /(?i)${'\\W'.repeat(1_000)}/`, /262144 characters/],
  ['a long regular expression', `SELECT v FROM /${'a'.repeat(300_000)}/`, /262144 characters/],
])('refuses %s', async (_what, text, error) => {
  expect(await query(text)).toMatchObject({ status: 400, error: expect.stringMatching(error) });
});

it('measures a regular expression with its repetitions written out, and 64 for each operator', () => {
  const sources = ['abc', '(ab){3}', 'a{2,5}b{2,}', '(a{10}){10}', '[({]{4}', '\\({4}', '\\x{1000}'];
  expect(sources.map(regexSize)).toEqual([3, 12 + 128, 7 + 128, 120 + 192, 16 + 64, 8 + 64, 8]);
});
