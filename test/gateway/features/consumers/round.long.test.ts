import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { DAY_MS, systemClock } from '../../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import type { Position } from '../../../../gateway/features/consumers/position.ts';
import { nextPage } from '../../../../gateway/features/consumers/round.ts';
import { Stores } from '../../../../gateway/features/consumers/stores.ts';
import type { Engine } from '../../../../store/engine/index.ts';
import { LIMITS, openHere } from '../../../store/engine/engine-support.ts';
import { sweep } from '../../../support/tier.ts';

const NOW_MS = Date.UTC(2031, 2, 29);
const WEEK = { durationNs: BigInt(7 * DAY_MS) * 1_000_000n };
const keyOf = (device: string) => `reading,device=${device},site=s`;
const line = (device: string, timeMs: number, value = 1) => `${keyOf(device)} v=${value} ${timeMs}000007`;

/** Real engines, which a consumer reaches without HTTP. */
async function group(size: number) {
  const time = { nowMs: NOW_MS };
  const clock = { ...systemClock, monotonicMs: () => performance.now(), wallMs: () => time.nowMs };
  const root = mkdtempSync(join(tmpdir(), 'lattice-round-'));
  const limits = { ...LIMITS, writeQueueBytesMax: 2e7, bodyBytesMax: 2e7 };
  let folders = 0;
  const open = async (folder = join(root, String(folders++))) => {
    const engine = await openHere(folder, { clock: Object.setPrototypeOf(clock, systemClock), limits });
    await engine.createDatabase('db');
    return { engine, folder, isUp: true };
  };
  const all = await Promise.all(Array.from({ length: size }, () => open()));
  onTestFinished(async () => {
    await Promise.all(all.map(({ engine }) => engine.close()));
    rmSync(root, { recursive: true });
  });
  const stores = {
    all,
    async ask(request, members = all) {
      const responses = new Map();
      for (const member of members.filter(({ isUp }) => isUp))
        await member.engine.changes({ ...request, database: 'db' }).then(
          (response) => responses.set(member, JSON.parse(JSON.stringify(response))),
          () => {},
        );
      return responses;
    },
  };
  const write = ({ engine }: { engine: Engine }, lines: string[]) =>
    engine.write({ database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1n });
  const reopen = async (member: (typeof all)[number], isLost = false) => {
    await member.engine.close();
    Object.assign(member, await open(isLost ? undefined : member.folder));
  };
  const consumer = (isWanted = (_key: string) => true, start: Partial<Position> = {}) => {
    const state = { position: { fromMs: -9e12, cursors: {}, sent: [], edit: '', ...start } as Position, events: [] };
    const page = async (limit = 4): Promise<string[]> => {
      const { blocks, events, position } = await nextPage(stores as never, state.position, isWanted, limit);
      expect(!position.round || isWanted(position.round.key)).toBe(true);
      state.position = JSON.parse(JSON.stringify(position));
      state.events.push(...events);
      return blocks.flatMap(({ key, rows }) => rows.map(([ms, ns, value]) => `${key} v=${value} ${ms}00000${ns}`));
    };
    const round = async (): Promise<string[]> => {
      let got = await page();
      while (state.position.round) got = got.concat(await page());
      return got;
    };
    return Object.assign(state, { page, round });
  };
  return { all, time, write, reopen, consumer };
}

it.each(sweep([4, 5], [...Array(60).keys()]))(
  'delivers all that any replica has, through faults (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const below = (limit: number) => Math.floor(random.next() * limit);
    const { all, time, write, reopen, consumer } = await group(3);
    const isWanted = (key: string) => /d(1\d|7),/.test(key);
    const [reader, got] = [consumer(isWanted), new Set<string>()];
    const held = all.map(() => new Set<string>());
    const give = async (at: number, lines: string[]) => {
      if (lines.length > 0) await write(all[at], lines);
      for (const each of lines) held[at].add(each);
    };
    for (let step = 0; step < 120; step++) {
      // Every fifth step writes, and no disk is lost near the end, so that every seed leaves rows to check.
      const [at, action] = [below(3), step % 5 === 0 ? 0 : below(20)];
      // The clock also steps back.
      time.nowMs += below(10) === 0 ? -DAY_MS : below(5_000);
      if (action < 7) {
        const lines = Array.from({ length: 1 + below(20) }, () =>
          line(`d${below(30)}`, time.nowMs - (below(4) === 0 ? below(200 * DAY_MS) : below(100))),
        );
        for (const to of [0, 1, 2]) if (to === at || below(2)) await give(to, lines);
      } else if (action < 14) for (const each of await reader.page()) got.add(each);
      else if (action === 14) await give(at, [...held[(at + 1) % 3]]);
      else if (action === 15) await all[at].engine.compact();
      else if (action === 16) await reopen(all[at]);
      else if (action === 17) {
        await reopen(all[at], step < 80);
        if (step < 80) held[at].clear();
      } else all[at].isUp = !all[at].isUp || all.filter(({ isUp }) => isUp).length === 1;
    }
    for (let rounds = 0; rounds < 2; rounds++) for (const each of await reader.round()) got.add(each);
    const due = held.flatMap((lines, at) => (all[at].isUp ? [...lines].filter(isWanted) : []));
    expect(due.length).toBeGreaterThan(20);
    expect(due.filter((each) => !got.has(each))).toEqual([]);
    expect([...got].filter((each) => !isWanted(each))).toEqual([]);
    expect(await reader.round()).toEqual([]);
  },
);

it('repeats nothing for replicas that catch up, flush, restart or are replaced', async () => {
  const { all, write, reopen, consumer } = await group(2);
  const [reader, old] = [consumer(), [line('a', NOW_MS - 5), line('b', NOW_MS - 9 * DAY_MS)]];
  await write(all[0], old);
  expect(await reader.round()).toEqual(old);
  await write(all[1], old);
  await all[0].engine.compact();
  await reopen(all[0]);
  expect(await reader.round()).toEqual([]);
  await reopen(all[1], true);
  await write(all[1], old);
  const late = line('b', NOW_MS - 9 * DAY_MS + 1);
  for (const member of all) await write(member, [late]);
  expect([await reader.round(), reader.events]).toEqual([[late], []]);
  await write(all[0], [line('a', NOW_MS - 5, 2)]);
  expect(await reader.round()).toEqual([line('a', NOW_MS - 5, 2)]);
});

it('resumes after more writes than it remembers exactly, with few repeats', async () => {
  const { all, time, write, reopen, consumer } = await group(1);
  const reader = consumer();
  const fill = async (count: number) => {
    const lines = Array.from({ length: count }, (_, at) => line(`d${at % 10}`, time.nowMs + at));
    time.nowMs += count;
    await write(all[0], lines);
    return lines;
  };
  await write(all[0], [line('d1', NOW_MS - 30 * DAY_MS)]);
  await fill(30_000);
  expect(await reader.round()).toHaveLength(30_001);
  const missed = [line('d2', NOW_MS - 31 * DAY_MS), line('d2', NOW_MS - 29 * DAY_MS)];
  await write(all[0], missed);
  for (let batch = 0; batch < 8; batch++) missed.push(...(await fill(10_000)));
  await all[0].engine.compact();
  await reopen(all[0]);
  const got = await reader.round();
  expect(new Set(missed).difference(new Set(got)).size).toBe(0);
  expect(got.length).toBeLessThan(missed.length + 4_000);
  expect(got).not.toContain(line('d1', NOW_MS - 30 * DAY_MS));
});

it('reports readings that expired before they were delivered, and no others', async () => {
  const { all, time, write, consumer } = await group(1);
  await all[0].engine.alterPolicy('db', 'autogen', WEEK);
  const [absent, present] = [consumer(), consumer()];
  await absent.round();
  await write(all[0], [line('a', NOW_MS - 7 * DAY_MS + 1_000), line('a', NOW_MS)]);
  await present.round();
  time.nowMs += 60_000;
  expect([await present.round(), present.events]).toEqual([[], []]);
  expect(await absent.round()).toEqual([line('a', NOW_MS)]);
  await absent.round();
  expect(absent.events).toMatchObject([{ type: 'expired', fromMs: NOW_MS - 7 * DAY_MS + 1_000 }]);

  const fromMs = NOW_MS - 30 * DAY_MS;
  const early = consumer(undefined, { fromMs, keptFromMs: fromMs });
  await early.round();
  expect(early.events).toMatchObject([{ type: 'expired', fromMs, toMs: time.nowMs - 7 * DAY_MS }]);
});

it('reports an expired reading that not every store had', async () => {
  const { all, time, write, consumer } = await group(2);
  for (const { engine } of all) await engine.alterPolicy('db', 'autogen', WEEK);
  const reader = consumer();
  await reader.round();
  await write(all[0], [line('a', NOW_MS - 7 * DAY_MS + 1_000)]);
  time.nowMs += 60_000;
  expect([await reader.round(), reader.events]).toMatchObject([[], [{ type: 'expired' }]]);
});

it('reports what a short retention took, although it has been raised since', async () => {
  const { all, write, reopen, consumer } = await group(1);
  const [{ engine }, reader] = [all[0], consumer()];
  await reader.round();
  await write(all[0], [line('a', NOW_MS - 30 * DAY_MS)]);
  await engine.alterPolicy('db', 'autogen', WEEK);
  await engine.rollUp({ database: 'db', nowMs: NOW_MS, isTimeDoubtful: false, isExpiringOnly: false });
  await engine.compact();
  await engine.alterPolicy('db', 'autogen', { durationNs: 0n });
  await reopen(all[0]);
  await reader.round();
  await reader.round();
  expect(reader.events).toMatchObject([{ type: 'expired', fromMs: NOW_MS - 30 * DAY_MS }]);
});

it('reports each DELETE and DROP of a wanted device once, across a restart', async () => {
  const { all, write, reopen, consumer } = await group(1);
  const reader = consumer((key) => key !== keyOf('other'));
  await reader.round();
  await write(all[0], [line('a', NOW_MS), line('b', NOW_MS), line('other', NOW_MS)]);
  const [keys, atNs] = [[{ key: keyOf('a') }, { key: keyOf('other') }], BigInt(NOW_MS) * 1_000_000n];
  await all[0].engine.deleteRange('db', 'reading', keys, atNs, atNs + 7n);
  await reopen(all[0]);
  expect(await reader.round()).toEqual([line('b', NOW_MS)]);
  await all[0].engine.dropSeries('db', 'reading', [{ key: keyOf('b') }]);
  await all[0].engine.compact();
  await reopen(all[0]);
  await reader.round();
  await all[0].engine.dropMeasurement('db', 'reading');
  await reader.round();
  await reader.round();
  expect(reader.events).toMatchObject([
    { type: 'removed', devices: ['a'], fromMs: NOW_MS, toMs: NOW_MS + 1 },
    { type: 'removed', devices: ['b'] },
    { type: 'removed', devices: ['*'] },
  ]);
});

it('reports damage unless another store has rows of that series', async () => {
  const { all, write, consumer } = await group(2);
  await write(all[0], [line('a', NOW_MS)]);
  const changes = all[0].engine.changes.bind(all[0].engine);
  all[0].engine.changes = async (request) => ({ ...(await changes(request)), damaged: [keyOf('a')] });
  const [alone, replicated] = [consumer(), consumer()];
  await alone.round();
  await write(all[1], [line('a', NOW_MS)]);
  await replicated.round();
  expect([alone.events, replicated.events]).toMatchObject([[{ type: 'damaged' }], []]);
});

it('finishes a round although the device at which it paused is no longer wanted', async () => {
  const { all, write, consumer } = await group(1);
  const lines = [...'abcdez'].map((device) => line(device, NOW_MS));
  await write(all[0], lines);
  const reader = consumer((key) => key === keyOf('z'));
  const { id, stamp } = await all[0].engine.changes({
    action: 'list',
    database: 'db',
    cursors: {},
    fromKey: '',
    limit: 0,
  });
  reader.position.round = { until: { [id]: stamp }, key: keyOf('a'), timeMs: NOW_MS };
  expect(await reader.round()).toEqual([line('z', NOW_MS)]);
});

it('reports the loss of the only store', async () => {
  const { all, write, reopen, consumer } = await group(1);
  const reader = consumer();
  await reader.round();
  await reopen(all[0], true);
  await write(all[0], [line('a', NOW_MS)]);
  expect(await reader.round()).toEqual([line('a', NOW_MS)]);
  await reader.round();
  expect(reader.events).toMatchObject([{ type: 'reset' }]);
});

it('reports a restore, and delivers what the store has', async () => {
  const { all, time, write, reopen, consumer } = await group(1);
  const [reader, kept] = [consumer(), line('a', NOW_MS)];
  await write(all[0], [kept]);
  await reader.round();
  all[0].folder += '-backup';
  await all[0].engine.backup(all[0].folder);
  await write(all[0], [line('a', NOW_MS + 1)]);
  await reader.round();
  await reopen(all[0]);
  time.nowMs += 1_000;
  await write(all[0], [line('a', NOW_MS + 2)]);
  expect([await reader.round(), reader.events]).toMatchObject([[kept, line('a', NOW_MS + 2)], [{ type: 'reset' }]]);
});

it('refuses an external store', () => {
  const store = storeTargetSchema.parse({ driver: 'influx', url: 'http://127.0.0.1:1' });
  expect(() => new Stores(store, systemClock)).toThrow('Consumers need the embedded store');
});
