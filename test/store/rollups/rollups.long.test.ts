import { join } from 'node:path';
import * as fc from 'fast-check';
import { pino } from 'pino';
import { afterEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import { executeStatement, parseQuery, RunningQueries } from '../../../store/influxql/index.ts';
import { RollupChecker } from '../../../store/rollups/checker.ts';
import { sweep } from '../../support/tier.ts';
import { openHere } from '../engine/engine-support.ts';
import { tempFolder } from '../servers.ts';

/* After any sequence of writes, rewrites, deletions and rollups, queries must return what the raw readings give. */
const MINUTE_MS = 60_000;
const HOURS = 5;
/** The start of an hour, two hours before the boundary between two of the storage engine's time partitions (eras). */
const START_MS = 4_838_400_000 * 360 - 2 * 60 * MINUTE_MS;
const PARTS = ['sum', 'count', 'min', 'max', 'last'];

type Step =
  | { do: 'measure'; fromMinute: number; minutes: number; everyMs: number; device: number; value: number }
  | { do: 'delete'; fromMinute: number; minutes: number; device: number }
  | { do: 'rollUp'; fromMinute: number; minutes: number; level: '1m' | '1h' }
  | { do: 'check' | 'seal' | 'compact' | 'restart' | 'newDefault' };

const span = {
  fromMinute: fc.integer({ min: 0, max: HOURS * 60 - 1 }),
  minutes: fc.integer({ min: 1, max: HOURS * 60 }),
};
const device = fc.integer({ min: 0, max: 2 });
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      do: fc.constant('measure' as const),
      ...span,
      device,
      value: fc.integer({ min: -40, max: 40 }),
      everyMs: fc.constantFrom(7_001, 30_000, 400_000),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('delete' as const), ...span, device }) },
  {
    weight: 5,
    arbitrary: fc.record({
      do: fc.constant('rollUp' as const),
      ...span,
      level: fc.constantFrom('1m' as const, '1h' as const),
    }),
  },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('check' as const) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constantFrom('seal' as const, 'compact' as const, 'restart' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('newDefault' as const) }) },
);

/** These steps are included in every run, so that rollups are covered for any seed. */
const ALL = { fromMinute: 0, minutes: HOURS * 60 };
const ALL_ROLLED_UP: Step[] = [
  { do: 'measure', ...ALL, everyMs: 30_000, device: 1, value: 3 },
  { do: 'rollUp', ...ALL, level: '1m' },
  { do: 'rollUp', ...ALL, level: '1h' },
  { do: 'check' },
];

/** New readings go to another policy, while the rollups describe the old one. */
const NEW_DEFAULT: Step[] = [
  ...ALL_ROLLED_UP,
  { do: 'newDefault' },
  { do: 'measure', fromMinute: 200, minutes: 10, everyMs: 30_000, device: 1, value: 9 },
];

const QUESTIONS = [
  'SELECT mean(a), count(a) FROM m WHERE $range GROUP BY time(5m)',
  'SELECT min(a), max(a), last(a), spread(a) FROM m WHERE $range GROUP BY time(1h), s',
  'SELECT sum(a) FROM m WHERE $range GROUP BY s',
  'SELECT last(a), count(b) FROM m WHERE $range GROUP BY time(2h, 1h) fill(none)',
  "SELECT max(a) FROM m WHERE $range AND s = '1' GROUP BY time(90s)",
];

const folder = tempFolder();
let engine: Engine | undefined;
afterEach(async () => {
  await engine?.close();
  folder.remove();
});

test('queries served from rollups match those over raw readings', async () => {
  let stores = 0;
  const rowsRead = { readings: 0, '1m': 0, '1h': 0 };
  await fc.assert(
    fc.property(fc.array(step, { minLength: 4, maxLength: 16 }), async (steps) => {
      const dataDir = join(folder.path, String(++stores));
      const clock = new VirtualClock(START_MS + HOURS * 60 * MINUTE_MS);
      let store = await openHere(dataDir, { clock });
      engine = store;
      const ask = async (q: string): Promise<unknown> => {
        const running = new RunningQueries();
        const query = running.start(q, 'db', 0);
        const limits = { queryMsMax: 1e6, queryRowsMax: 1e6, queryPointsMax: 1e9, queryBucketsMax: 1e6 };
        const surroundings = { engine: store, database: 'db', policy: undefined, limits, running, query, accounts: [] };
        const [statement] = parseQuery(q);
        const result = await executeStatement(statement as NonNullable<typeof statement>, {
          ...surroundings,
          nowNs: BigInt(clock.wallMs()) * 1_000_000n,
          monotonicMs: () => 0,
          pause: async () => {},
        });
        for (const source of ['readings', '1m', '1h'] as const) rowsRead[source] += query.rowsRead[source];
        return result.series;
      };
      const rangeOf = ({ fromMinute, minutes }: { fromMinute: number; minutes: number }, lateMs = 0): string => {
        const fromMs = START_MS + fromMinute * MINUTE_MS + lateMs;
        return `time >= ${fromMs}ms AND time < ${fromMs + minutes * MINUTE_MS}ms`;
      };
      await store.createDatabase('db');
      for (const level of ['1m', '1h']) await store.createPolicy('db', level, {});
      for (const one of steps) {
        switch (one.do) {
          case 'measure': {
            const count = Math.ceil((one.minutes * MINUTE_MS) / one.everyMs);
            const lines = Array.from({ length: count }, (_, at) => {
              const atMs = START_MS + one.fromMinute * MINUTE_MS + at * one.everyMs;
              const more = at % 3 === 0 ? `,b=${at}` : '';
              return `m,s=${one.device} a=${(one.value + (at % 11)) / 4}${more},text="x",seq=${at}i ${atMs}000017`;
            });
            await store.write({ database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1n });
            break;
          }
          case 'delete':
            await ask(`DELETE FROM m WHERE s = '${one.device}' AND ${rangeOf(one, 30_000)}`);
            break;
          case 'rollUp': {
            const hours = one.level === '1h' ? 60 : 1;
            const fromMinute = Math.floor(one.fromMinute / hours) * hours;
            const whole = { fromMinute, minutes: Math.ceil(one.minutes / hours) * hours };
            const calls = ['a', 'b'].flatMap((field) => PARTS.map((part) => `${part}(${field}) AS ${field}_${part}`));
            await ask(
              `SELECT ${calls} INTO "${one.level}".m FROM m WHERE ${rangeOf(whole)} GROUP BY time(${one.level}), *`,
            );
            break;
          }
          case 'check':
            await new RollupChecker({ engine: store, clock, log: pino({ level: 'silent' }) }).run();
            break;
          case 'seal':
            await store.check();
            break;
          case 'compact':
            await store.compact();
            break;
          case 'newDefault':
            await store.createPolicy('db', `kept_${store.database('db')?.policies.length}`, { isDefault: true });
            break;
          case 'restart':
            await store.close();
            store = await openHere(dataDir, { clock });
            engine = store;
            break;
        }
        const range = rangeOf({ fromMinute: 7, minutes: HOURS * 60 + 100 }, 13_000);
        for (const question of QUESTIONS) {
          const q = question.replace('$range', range);
          expect(await ask(q), q).toEqual(await ask(q.replace('WHERE', 'WHERE a > -1000000 AND')));
        }
      }
      await store.close();
    }),
    { numRuns: Number(process.env['LATTICE_RUNS'] ?? sweep(6, 25)), examples: [[ALL_ROLLED_UP], [NEW_DEFAULT]] },
  );
  expect(rowsRead['1m']).toBeGreaterThan(400);
  expect(rowsRead['1h']).toBeGreaterThan(10);
});
