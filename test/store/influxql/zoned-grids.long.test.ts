import { pino } from 'pino';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import { executeStatement, parseQuery, RunningQueries, type Statement } from '../../../store/influxql/index.ts';
import { RollupChecker } from '../../../store/rollups/checker.ts';
import { firstOf } from '../../support/tier.ts';
import { openHere } from '../engine/engine-support.ts';
import { tempFolder } from '../servers.ts';

/* Tests GROUP BY time() in time zones. The reference is the same query with a condition on `always`, which forces row-by-row reads. */
const DAY_MS = 86_400_000;
/** Each zone below changes its offset on one of these days. */
const CHANGES = ['2026-03-29', '2026-04-04', '2026-09-06', '2026-10-03', '2026-10-25'].map(Date.parse);
const NOW_MS = Date.parse('2026-12-01');
const RANGE = "time >= '2026-03-27T01:10:00Z' AND time < '2026-10-26T05:20:00Z'";
const CALLS = ['sum', 'count', 'min', 'max', 'last'];

const folder = tempFolder();
let engine: Engine;

async function ask(q: string) {
  const running = new RunningQueries();
  const query = running.start(q, 'db', 0);
  const limits = { queryMsMax: 1e6, queryRowsMax: 1e6, queryPointsMax: 1e9, queryBucketsMax: 1e9 };
  const time = { nowNs: BigInt(NOW_MS) * 1_000_000n, monotonicMs: () => 0, pause: async () => {} };
  const context = { engine, database: 'db', policy: undefined, limits, running, query, accounts: [], ...time };
  const { series } = await executeStatement(parseQuery(q)[0] as Statement, context);
  return { series, rowsRead: query.rowsRead };
}

beforeAll(async () => {
  const clock = new VirtualClock(NOW_MS);
  engine = await openHere(folder.path, { clock });
  await engine.createDatabase('db');
  const random = seededRandom('zones');
  const lines = CHANGES.flatMap((changeMs) =>
    Array.from({ length: 600 }, (_, at) => {
      const atMs = changeMs - DAY_MS + at * 450_000;
      return `m,s=${at % 2} a=${random.below(100) / 4},always=1 ${atMs}000000`;
    }),
  );
  await engine.write({ database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1n });
  for (const level of ['1m', '1h']) {
    await engine.createPolicy('db', level, {});
    const parts = ['a', 'always'].flatMap((field) => CALLS.map((call) => `${call}(${field}) AS ${field}_${call}`));
    await ask(
      `SELECT ${parts} INTO "${level}".m FROM m WHERE time >= '2026-03-01' GROUP BY time(${level}), * fill(none)`,
    );
  }
  await new RollupChecker({ engine, clock, log: pino({ level: 'silent' }) }).run();
});
afterAll(async () => {
  await engine.close();
  folder.remove();
});

test.each(firstOf(['Europe/Berlin', 'America/Santiago', 'Australia/Lord_Howe', 'Asia/Kolkata', 'Atlantic/Azores']))(
  'windows in %s have the values of their readings',
  async (zone) => {
    for (const interval of ['1d', '1w', '30d', '1h', '5h', '1d, 6h', '10m']) {
      for (const range of [RANGE, 'time <= now()']) {
        const statement = (condition: string) =>
          `SELECT ${CALLS.map((call) => `${call}(a)`)} FROM m WHERE ${range} ${condition} GROUP BY time(${interval}), s fill(none) tz('${zone}')`;
        const { series } = await ask(statement(''));
        expect(series).toHaveLength(2);
        expect(series, statement('')).toEqual((await ask(statement('AND always = 1'))).series);
      }
    }
  },
);

test('local days come from the hour rollups', async () => {
  const { rowsRead } = await ask(
    "SELECT mean(a) FROM m WHERE time >= '2026-03-01' AND time < '2026-10-26' GROUP BY time(1d) tz('Europe/Berlin')",
  );
  expect(rowsRead['1h']).toBeGreaterThan(500);
  expect(rowsRead).toMatchObject({ readings: 0, '1m': 0 });
});
