import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../core/base/time/index.ts';
import { STEP_PARTS } from '../../core/clients/store-client/index.ts';
import { RollupChecker } from '../../store/rollups/checker.ts';
import { scan } from '../../store/scan/index.ts';
import { openHere } from './engine/engine-support.ts';
import { tempFolder } from './servers.ts';

const [MINUTE, DAY] = [60_000, 86_400_000];
const START = 20_000 * DAY;

it('sums days from hour rollups, and from readings in an hour that has changed', async () => {
  const folder = tempFolder();
  const engine = await openHere(folder.path);
  onTestFinished(() => engine.close().then(folder.remove));
  await engine.createDatabase('db');
  for (const level of ['1m', '1h']) await engine.createPolicy('db', level, {});
  const write = (lines: string[]) => {
    const body = Buffer.from(lines.map((line) => `reading,device=room,site=home t=${line}`).join('\n'));
    return engine.write({ database: 'db', body, stampUnitNs: 1_000_000n });
  };
  const day = (more = {}) => {
    const range = { fromMs: START, toMs: START + DAY, stepMs: DAY, valuesMax: 100 };
    const page = scan(engine, { database: 'db', site: 'home', device: 'room', fields: ['t'], ...range, ...more });
    return [page?.columns.slice(1, 6).map(([value]) => value), page?.rowsRead];
  };
  await write(Array.from({ length: 1_440 }, (_, at) => `${at % 3} ${START + at * MINUTE}`));
  const figures = [0, 2, 1_440, 1_440, 2];
  expect(day()).toEqual([figures, 1_440]);

  await engine.rollUp({ database: 'db', nowMs: START + 2 * DAY, isTimeDoubtful: false, isExpiringOnly: false });
  await new RollupChecker({ engine, clock: new VirtualClock(), log: pino({ level: 'silent' }) }).run();
  expect(day()).toEqual([figures, 24]);
  expect(day({ level: '1h', fields: STEP_PARTS.map((part) => `t_${part}`) })).toEqual([figures, 24]);

  await write([`9 ${START + DAY / 2 + 1}`]);
  expect(day()).toEqual([[0, 9, 1_449, 1_441, 2], 23 + 61]);
});
