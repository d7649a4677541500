import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { ask, sendLines } from '../servers.ts';
import { startGroup, type TestGroup } from './stores.ts';

const DEVICES = 40;
const lines = Array.from({ length: DEVICES }, (_, n) => `reading,device=d${n} v=${n},s="t${n}" ${n + 1}000000000`).join(
  '\n',
);

let group: TestGroup;
beforeEach(async () => {
  group = await startGroup(3);
  expect(await sendLines(group.urls[0] as string, 'lattice', lines)).toEqual({ status: 204, text: '' });
});
afterEach(() => group.stop());

const resultOf = async (at: number, q: string, more: Record<string, string> = {}) =>
  JSON.parse((await ask(group.urls[at] as string, { q, db: 'lattice', epoch: 'ns', ...more })).text).results[0];

describe('offline stores of a group', () => {
  it('one of three affects neither queries nor writes', async () => {
    const statements = ['SELECT count(v), sum(v), median(v) FROM reading', 'SELECT v, s FROM reading', 'SHOW SERIES'];
    const before = await Promise.all(statements.map((q) => resultOf(0, q)));
    await group.servers[2]?.stop();
    expect(await Promise.all(statements.map((q) => resultOf(0, q)))).toEqual(before);
    expect(await Promise.all(statements.map((q) => resultOf(1, q)))).toEqual(before);
    const more = lines.replaceAll('reading,', 'later,');
    expect(await sendLines(group.urls[1] as string, 'lattice', more)).toEqual({ status: 204, text: '' });
    expect((await resultOf(0, 'SELECT count(v) FROM later')).series[0].values[0][1]).toBe(DEVICES);
  });

  it('one that goes down mid-query fails no query', async () => {
    const asking = Array.from({ length: 60 }, async (_, n) => {
      await new Promise((resolve) => setTimeout(resolve, 5 * n));
      return resultOf(n % 2, 'SELECT count(v), median(v) FROM reading');
    });
    await new Promise((resolve) => setTimeout(resolve, 100));
    await group.servers[2]?.stop();
    for (const { series, error } of await Promise.all(asking)) {
      expect(error).toBeUndefined();
      expect(series[0].values[0].slice(1)).toEqual([DEVICES, (DEVICES - 1) / 2]);
    }
  });

  it('a delete must apply everywhere, so it waits until all are online', async () => {
    await group.servers[2]?.stop();
    const { error } = await resultOf(0, 'DROP MEASUREMENT reading');
    expect(error).toContain('s3 did not respond; nothing was deleted');
    expect((await resultOf(0, 'SELECT count(v) FROM reading')).series[0].values[0][1]).toBe(DEVICES);
  });

  it('when no store has some part, the response is an error, or partial on request', async () => {
    await group.servers[1]?.stop();
    await group.servers[2]?.stop();
    const q = 'SELECT count(v) FROM reading';
    await eventually(async () =>
      expect((await resultOf(0, q)).error).toMatch(
        /s2, s3 did not respond; \d+ of the 64 shards have no available replica/,
      ),
    );
    const { series, messages } = await resultOf(0, q, { partial: 'true' });
    expect(messages[0]).toMatchObject({ level: 'warning', text: expect.stringContaining('partial result') });
    expect(series[0].values[0][1]).toBeGreaterThan(0);
    expect(series[0].values[0][1]).toBeLessThan(DEVICES);
  });

  it('is deleted in all of them, and a line without a timestamp gets the same one in each', async () => {
    await sendLines(group.urls[0] as string, 'lattice', 'now,device=a v=1\nnow,device=b v=2');
    const own = await Promise.all(
      [0, 1, 2].map((at) => resultOf(at, 'SELECT v FROM now GROUP BY device', { own: 'true' })),
    );
    const stamps = own.flatMap(({ series = [] }) => series.map((one: { values: number[][] }) => one.values[0]?.[0]));
    expect(stamps).toHaveLength(4);
    expect(new Set(stamps).size).toBe(1);
    await resultOf(1, "DROP SERIES FROM now WHERE device = 'a'");
    await resultOf(2, 'DELETE FROM reading WHERE time > 10s');
    expect((await resultOf(0, 'SHOW SERIES FROM now')).series[0].values).toEqual([['now,device=b']]);
    expect((await resultOf(0, 'SELECT count(v) FROM reading')).series[0].values[0][1]).toBe(10);
  });
});
