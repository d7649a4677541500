import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { sweep } from '../../support/tier.ts';
import { askAll, isAlike } from '../oracle/answers.ts';
import { generateStatements } from '../oracle/generate.ts';
import { generatePoints } from '../oracle/points.ts';
import { ORACLE_LINES, STATEMENTS } from '../oracle/statements.ts';
import { ask, sendLines, startEmbedded, type TestServer } from '../servers.ts';
import { startGroup, type TestGroup } from './stores.ts';

const SEED = process.env['LATTICE_TEST_SEED'] ?? '1';
const STATEMENT_COUNT = Number(process.env['LATTICE_GROUP_STATEMENTS'] ?? sweep(60, 200));

/* Runs the influxd oracle's statements: a group of three stores must answer like a single store. */
describe.each(sweep(['host'], ['host', 'region']))(
  `three stores, placed by %s, LATTICE_TEST_SEED=${SEED}`,
  (placedBy) => {
    let one: TestServer;
    let group: TestGroup;

    beforeAll(async () => {
      [one, group] = await Promise.all([startEmbedded(), startGroup(3, { placedBy })]);
      const points = generatePoints(seededRandom(SEED).fork('points'));
      for (const url of [one.url, group.urls[0] as string]) {
        await ask(url, { q: 'CREATE DATABASE written; CREATE DATABASE generated' });
        expect(await sendLines(url, 'written', ORACLE_LINES)).toEqual({ status: 204, text: '' });
        expect(await sendLines(url, 'generated', points)).toEqual({ status: 204, text: '' });
      }
    });
    afterAll(() => Promise.all([one?.stop(), group?.stop()]));

    async function compare(db: string, statements: readonly string[], url: string): Promise<void> {
      const [expected, actual] = await Promise.all([askAll(one.url, db, statements), askAll(url, db, statements)]);
      const different = statements.flatMap((statement, at) =>
        isAlike(expected[at], actual[at]) ? [] : [{ statement, one: expected[at], group: actual[at] }],
      );
      expect(different).toEqual([]);
    }

    test('each store has a part only', async () => {
      const counts = await Promise.all(
        group.urls.map(async (url) => {
          const { text } = await ask(url, { q: 'SHOW SERIES', db: 'generated', own: 'true' });
          return JSON.parse(text).results[0].series?.[0].values.length ?? 0;
        }),
      );
      const { text } = await ask(one.url, { q: 'SHOW SERIES', db: 'generated' });
      const all = JSON.parse(text).results[0].series[0].values.length;
      expect(counts.reduce((sum, count) => sum + count, 0)).toBe(2 * all);
      expect(Math.min(...counts)).toBeLessThan(all);
    });

    test(`${STATEMENTS.length} statements written by hand have the same answers`, () =>
      compare('written', STATEMENTS, group.urls[1] as string));

    test(`${STATEMENT_COUNT} generated statements have the same answers`, () =>
      compare(
        'generated',
        generateStatements(seededRandom(SEED).fork('statements'), STATEMENT_COUNT),
        group.urls[2] as string,
      ));
  },
);
