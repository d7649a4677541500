import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Points } from '../../store/engine/points.ts';
import { DAY_S, KWH_PER_DAY, thisMinuteS, writeHistory } from '../bench/aged/history.ts';
import { databaseOf } from '../bench/aged/sites.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';

/* Each fast path has a fallback that gives the same figures, so only the rows read show that a real node takes it. */
const METER = { meters: 1, sensors: 0, stepS: 600 };
const [DAYS, ROWS_PER_DAY] = [60, DAY_S / METER.stepS];
const NEVER = '0 0 29 2 *';
const endS = thisMinuteS() - 2 * METER.stepS;

async function readingsReadBy(work: () => Promise<unknown>): Promise<number> {
  const { runs } = Points.prototype;
  let rows = 0;
  const spy = vi.spyOn(Points.prototype, 'runs').mockImplementation(function* (this: Points, of, series, range, field) {
    for (const run of runs.call(this, of, series, range, field)) {
      // A search for the newest value gets a whole run, and stops at its last row.
      if (of.policy.isDefault && !range.isDescending) rows += run.to - run.from;
      yield run;
    }
  });
  await work().finally(() => spy.mockRestore());
  return rows;
}

describe('a node with history', () => {
  let node: TestNode;
  const addReading = (atS: number) => writeHistory([databaseOf(node)], METER, atS, atS + 1);

  beforeAll(async () => {
    node = await TestNode.prepare();
    node.configure({ gateway: { jobs: { consumption: NEVER, rollups: NEVER, retention: NEVER } } });
    await node.up();
    await writeHistory([databaseOf(node)], METER, endS - DAYS * DAY_S, endS);
    for (const job of ['rollups', 'consumption']) await eventually(() => node.cli(`jobs run ${job} --wait`), 60_000);
  });
  afterAll(() => node.destroy());

  it('reads only new readings in the consumption job', async () => {
    await addReading(endS);
    expect(await readingsReadBy(() => node.cli('jobs run consumption --wait'))).toBeLessThan(ROWS_PER_DAY);
  });

  it('gives the consumption from stored figures, with a reading that the job has not seen', async () => {
    await addReading(endS + METER.stepS);
    let total = 0;
    const rows = await readingsReadBy(async () => {
      const lines = await node.cli('data consumption --metric energy --from 100d --format ndjson');
      for (const line of lines.trim().split('\n')) total += JSON.parse(line).consumption;
    });
    expect(total).toBeCloseTo((DAYS + 1 / ROWS_PER_DAY) * KWH_PER_DAY, 2);
    expect(rows).toBeLessThan(ROWS_PER_DAY);
  });
});
