import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ownLogin } from '../../../../core/auth/index.ts';
import { jobKey } from '../../../../gateway/jobs/scheduler/record.ts';
import { readPolicies } from '../../../../gateway/outputs/index.ts';
import { startGroup } from '../../../store/group/stores.ts';
import { SITE_KEY, startInfluxd } from '../../../store/servers.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { HOUR, MINUTE, RollupBench } from './rollup-bench.ts';

const DAY = 24 * HOUR;
const FOR_EVER = Number.POSITIVE_INFINITY;
const { signal } = new AbortController();

let bench: RollupBench;
afterEach(() => bench.stop());

type Options = Parameters<RollupBench['upkeep']>[0];
const upkeep = (options: Options) => bench.upkeep({ members: bench.members, ...options });
const rollups = (options: Options = {}) => bench.run(1, upkeep(options).rollupJob(''));
const retention = (options: Options = {}) => bench.run(1, upkeep(options).retentionJob(''));
const keptDays = async (store = bench.members[0]!): Promise<number> =>
  (await readPolicies(store, 'lattice', signal)).find(({ isDefault }) => isDefault)!.keepMs / DAY;
const setByHand = (days: number) => bench.store.query(`ALTER RETENTION POLICY autogen ON lattice DURATION ${days}d`);
const rawCount = async () => (await bench.store.query('SELECT count(t) FROM reading'))[0]?.values[0]?.[1] ?? 0;

/** Imports two readings for each of ten devices, bypassing the gateways. */
function importAt(agoMs: number): Promise<void> {
  const atMs = bench.clock.wallMs() - agoMs;
  return bench.measure(
    Array.from({ length: 20 }, (_, t) => [`d${t % 10}`, atMs + t * MINUTE, { t }]),
    { isTold: false },
  );
}

describe('the retention of readings', () => {
  it.each([
    ['ends when the setting is removed', undefined, FOR_EVER],
    ['stays when a user has changed it since', 45, 45],
  ])('%s', async (_, byHand, expected) => {
    bench = await RollupBench.start();
    expect(await retention({ readingsDays: 30 })).toBe('readings are kept for 30 days from now on');
    expect(await retention({ readingsDays: 30 })).toBe('readings are kept for 30 days');
    if (byHand !== undefined) await setByHand(byHand);
    await rollups();
    expect(await keptDays()).toBe(expected);
    await setByHand(30);
    expect(await retention()).toBe('the store has a retention of its own');
    expect(await keptDays()).toBe(30);
  });

  it('ends if 0.2.0 has set it', async () => {
    bench = await RollupBench.start();
    await setByHand(30);
    const start = { startedAtMs: 1, gateway: 'gateway-1', fencingToken: 1, durationMs: 1 };
    const last = { ...start, outcome: 'succeeded', detail: 'readings are kept for 30 days from now on' };
    const value = JSON.stringify({ schedule: '30 * * * *', nextDueMs: 1, last });
    await bench.coordinator.transaction({
      compare: [],
      success: [{ op: 'put', key: jobKey('retention'), value }],
      failure: [],
    });
    expect(await retention()).toBe('readings are kept for ever');
    expect(await keptDays()).toBe(FOR_EVER);
  });

  it('is paused until it is confirmed, and is lengthened before more expires', async () => {
    bench = await RollupBench.start();
    await importAt(30 * DAY - 10 * MINUTE);
    await retention({ readingsDays: 30 });
    bench.clock.advance(50 * MINUTE);
    const rollUp = vi.spyOn(bench.members[0]!, 'rollUp');
    for (const job of [rollups, retention])
      await expect(job({ readRetentionDays: () => Promise.reject(new Error('no quorum')) })).rejects.toThrow('quorum');
    expect(rollUp).not.toHaveBeenCalled();
    expect(await retention({ readRetentionDays: async () => 'forever' })).toBe('readings are kept for ever');
    expect([await keptDays(), await rawCount()]).toEqual([FOR_EVER, 20]);
  });

  it('is not shortened if the change is taken back during the run', async () => {
    bench = await RollupBench.start();
    const days = [3, 300];
    await retention({ readRetentionDays: async () => days.shift() });
    expect(await keptDays()).toBe(FOR_EVER);
  });

  it('is not shortened while the time is doubtful', async () => {
    bench = await RollupBench.start();
    expect(await retention({ readingsDays: 30, timeTrust: { doubt: () => 'behind' } })).toContain('doubtful');
    expect(await keptDays()).toBe(FOR_EVER);
  });

  it('reaches a new member with the next rollup run', async () => {
    bench = await RollupBench.start();
    const joined = await RollupBench.start();
    onTestFinished(() => joined.stop());
    const options = { readingsDays: 30, members: [...bench.members, ...joined.members] };
    await rollups(options);
    await retention({ readingsDays: 30 });
    await rollups({ ...options, timeTrust: { doubt: () => 'behind' } });
    expect(await keptDays(joined.members[0])).toBe(FOR_EVER);
    await rollups(options);
    expect(await keptDays(joined.members[0])).toBe(30);
  });

  it('applies without rollups when they are off', async () => {
    bench = await RollupBench.start();
    await importAt(40 * DAY);
    await retention({ readingsDays: 30, isRolledUp: false });
    expect(await rawCount()).toBe(0);
    expect(await readPolicies(bench.store, 'lattice', signal)).toHaveLength(1);
  });
});

it('a group of three rolls up an import before it expires, also with a store offline', async () => {
  const group = await startGroup(3);
  const members = group.urls.map((url, at) => ({ name: `s${at + 1}`, url }));
  const login = ownLogin({ siteKey: SITE_KEY }, 'gateway', 'gateway-1');
  bench = new RollupBench({ url: group.urls[0], group: { members, copies: 2 }, ...login }, group.stop);
  await rollups();
  await importAt(40 * DAY);
  await importAt(DAY);
  await retention({ readingsDays: 30 });
  expect(await Promise.all(bench.members.map(keptDays))).toEqual([30, 30, 30]);
  await importAt(50 * DAY);
  await group.servers[2]!.stop();
  await rollups({ readingsDays: 30 });
  expect(await rawCount()).toBe(20);
  expect(await bench.stored('1m')).toEqual(bench.expected(MINUTE));
  expect(await bench.stored('1h')).toEqual(bench.expected(HOUR));
});

describeWithPeers('on InfluxDB', ['influxd'], () => {
  it('points that no gateway wrote are rolled up before they expire', async () => {
    const server = await startInfluxd();
    bench = new RollupBench({ driver: 'influx', url: server.url }, server.stop);
    await bench.store.ensureDatabase();
    const settings = { retention: { readingsDays: 3, minutesDays: 5 } };
    await rollups(settings);
    // The first import is older than the retention of minute rollups.
    for (const days of [6, 4]) await importAt(days * DAY);
    await retention(settings);
    expect(await keptDays()).toBe(3);
    expect(await bench.stored('1h')).toEqual(bench.expected(HOUR));
    await importAt(3 * DAY - 2 * HOUR);
    await retention(settings);
    expect(await bench.stored('1h')).toEqual(bench.expected(HOUR));
    await retention();
    expect(await keptDays()).toBe(FOR_EVER);
  });

  it("never lets another program's data expire", async () => {
    const server = await startInfluxd();
    bench = new RollupBench({ driver: 'influx', url: server.url }, server.stop);
    await bench.store.ensureDatabase();
    const settings = { readingsDays: 3, isExternal: true };
    await importAt(DAY);
    await retention(settings);
    expect(await keptDays()).toBe(3);
    await bench.store.write([
      { measurement: 'cpu', tags: {}, fields: { load: 1 }, timeNs: BigInt(Date.now()) * 1_000_000n },
    ]);
    await expect(retention(settings)).rejects.toThrow(/other programs' data.*cpu/);
    expect(await keptDays()).toBe(FOR_EVER);
    await setByHand(30);
    await expect(retention(settings)).rejects.toThrow('cpu');
    expect(await keptDays()).toBe(30);
  });
});
