import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { sweep } from '../../support/tier.ts';
import { ask, sendLines, startEmbeddedProcess, startInfluxd, type TestServer } from '../servers.ts';
import { type Answer, askAll, isAlike } from './answers.ts';
import { EXCEPTIONS } from './exceptions.ts';
import { generateStatements } from './generate.ts';
import { generateLines } from './generate-lines.ts';
import { LINES } from './lines.ts';
import { generatePoints } from './points.ts';
import { ORACLE_LINES, STATEMENTS } from './statements.ts';
import { groupLines, hasDoubleBackslashInName, hasTextBehindQuote, readLines, writeLines } from './written-lines.ts';

const SEED = process.env['LATTICE_TEST_SEED'] ?? '1';
const STATEMENT_COUNT = Number(process.env['LATTICE_ORACLE_STATEMENTS'] ?? sweep(300, 1_000));
const LINE_COUNT = Number(process.env['LATTICE_ORACLE_LINES'] ?? sweep(1_000, 5_000));
/** Keep databases small: a wildcard expands to every name in one, so the cost grows faster than the line count. */
const LINES_PER_DATABASE = 100;
const TIMEOUT_MS = 120_000 + 60 * STATEMENT_COUNT + 20 * LINE_COUNT;

describeWithPeers(`influxd as the oracle, LATTICE_TEST_SEED=${SEED}`, ['influxd'], () => {
  let influxd: TestServer;
  let embedded: TestServer;

  beforeAll(async () => {
    const limits = { malformedReportedMax: 1_000 };
    [influxd, embedded] = await Promise.all([startInfluxd(), startEmbeddedProcess({ database: 'written', limits })]);
    for (const { url } of [influxd, embedded]) {
      await ask(url, { q: 'CREATE DATABASE written; CREATE DATABASE generated' });
      expect(await sendLines(url, 'written', ORACLE_LINES)).toEqual({ status: 204, text: '' });
      const points = generatePoints(seededRandom(SEED).fork('points'));
      expect(await sendLines(url, 'generated', points)).toEqual({ status: 204, text: '' });
    }
  });
  afterAll(() => Promise.all([influxd?.stop(), embedded?.stop()]));

  /** Compares both servers' responses, and reports how many differ on purpose. */
  async function compare(db: string, statements: readonly string[]): Promise<void> {
    const [expected, actual] = await Promise.all([
      askAll(influxd.url, db, statements),
      askAll(embedded.url, db, statements),
    ]);
    const different = statements.flatMap((statement, at) =>
      isAlike(expected[at], actual[at]) ? [] : [{ statement, influxd: expected[at] as Answer, embedded: actual[at] }],
    );
    const faults = different.filter(
      ({ statement, influxd }) => !EXCEPTIONS.some((one) => one.applies(statement, influxd)),
    );
    const onPurpose = different.length - faults.length;
    process.stdout.write(`${statements.length} statements, seed ${SEED}: ${onPurpose} answers differ on purpose\n`);
    expect(faults).toEqual([]);
  }

  test(`${STATEMENTS.length} statements written by hand have the same answers`, { timeout: TIMEOUT_MS }, () =>
    compare('written', STATEMENTS),
  );

  test(`${STATEMENT_COUNT} generated statements have the same answers`, { timeout: TIMEOUT_MS }, () =>
    compare('generated', generateStatements(seededRandom(SEED).fork('statements'), STATEMENT_COUNT)),
  );

  test('responses have their keys in the order that Grafana reads them', async () => {
    for (const q of [
      'select mean(v) from m group by host',
      'select v from m; select w from m limit 1',
      'show series;',
    ]) {
      const answers = await Promise.all([influxd, embedded].map(({ url }) => ask(url, { q, db: 'written' })));
      expect(answers[1]).toEqual(answers[0]);
    }
  });

  test('chunked responses and CSV are byte-identical', async () => {
    const q =
      'select v, w, s from m group by host; select mean(v) as "a, b" from m where time < 0; select f2 from /odd/; show series';
    for (const [accept, parameters] of [
      ['*/*', { chunked: 'true', chunk_size: '2', epoch: 'ms' }],
      ['*/*', { chunked: 'true' }],
      ['application/csv', {}],
      ['application/csv', { epoch: 's' }],
      ['text/csv', { chunked: 'true', chunk_size: '1' }],
    ] as const) {
      const [expected, actual] = await Promise.all(
        [influxd, embedded].map(({ url }) => ask(url, { q, db: 'written', ...parameters }, 'POST', { accept })),
      );
      expect(actual).toEqual(expected);
    }
  });

  test(`of ${LINE_COUNT} generated lines both take and refuse the same ones`, { timeout: TIMEOUT_MS }, async () => {
    const generated = generateLines(seededRandom(SEED).fork('lines'), LINE_COUNT);
    const lines = generated.filter((line) => !hasTextBehindQuote(line) && !hasDoubleBackslashInName(line));
    let refused = 0;
    for (let start = 0; start < lines.length; start += LINES_PER_DATABASE) {
      const db = `lines_${start}`;
      for (const { url } of [influxd, embedded]) await ask(url, { q: `CREATE DATABASE ${db}` });
      for (const group of groupLines(lines.slice(start, start + LINES_PER_DATABASE))) {
        const [expected, actual] = await Promise.all([influxd, embedded].map(({ url }) => writeLines(url, db, group)));
        expect(actual).toEqual(expected);
        refused += expected?.refused.length ?? 0;
      }
      const [expected, actual] = await Promise.all([influxd, embedded].map(({ url }) => readLines(url, db)));
      expect(actual).toEqual(expected);
      for (const { url } of [influxd, embedded]) await ask(url, { q: `DROP DATABASE ${db}` });
    }
    const left = generated.length - lines.length;
    process.stdout.write(
      `${lines.length} lines, seed ${SEED}: ${refused} refused by both, ${left} differ on purpose\n`,
    );
    expect(refused).toBeGreaterThan(LINE_COUNT / 10);
  });

  describe('a single line has the same response and the same effect', () => {
    test.each(LINES)('%j', async (line) => {
      const db = `line_${LINES.indexOf(line)}`;
      const [expected, actual] = await Promise.all(
        [influxd, embedded].map(async ({ url }) => {
          await ask(url, { q: `CREATE DATABASE ${db}` });
          const { status, text } = await sendLines(url, db, line);
          return { status, text: text.trim(), contents: await contentsOf(url, db) };
        }),
      );
      expect(actual).toEqual(expected);
    });
  });
});

/** Timestamps within this time of now are taken as assigned by the server, and are masked before comparing. */
const RECENT_NS = 60_000_000_000;

async function contentsOf(url: string, db: string): Promise<string> {
  const nowNs = Date.now() * 1_000_000;
  const { text } = await ask(url, { q: 'SELECT * FROM /.*/; SHOW FIELD KEYS', db, epoch: 'ns' });
  return text.trim().replace(/\[(\d{19}),/g, (all, at) => (Math.abs(nowNs - Number(at)) < RECENT_NS ? '[now,' : all));
}
