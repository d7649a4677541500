import { describe, expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { gapText, type Point, ReadingPoint } from '../../../../core/protocol/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { HOUR_MS, YEAR_MS } from '../../../support/fake-clock.ts';
import type { TestPipeline } from '../feed/support.ts';
import { PointStore } from '../overflow/buffered-gateway.ts';
import { embeddedStore, NOW_MS, type Output, wrongSite } from './site.ts';

const BEHIND_S = -3 * 3_600;
const BEHIND_MS = BEHIND_S * 1_000;

async function setUp(wrongByMs: number, ...copies: Output[]) {
  const store = await embeddedStore();
  const site = wrongSite(wrongByMs, [store, ...copies]);
  const gateway = await site.start({ syncMs: 400 });
  const has = (...expected: string[]) => eventually(async () => expect(await store.readings()).toEqual(expected));
  return { store, site, gateway, has };
}

/** Waits until every message is counted as stored and nothing is left to retime. */
const balanced = (gateway: TestPipeline, stored: number) =>
  eventually(async () => {
    expect((await gateway.status()).counts).toMatchObject({ stored, queued: 0, rejected: 0 });
    expect(gateway.readings.retimer.problems()).toEqual([]);
    expect(gateway.readings.delivery.letters.size).toBe(0);
  });

const point = (id: number, atMs: number): Point => ({
  measurement: 'reading',
  tags: { device: 'd1', site: 'home' },
  fields: { id, tq: 'none' },
  timeNs: BigInt(atMs) * 1_000_000n,
});

/** A shim's reading, timestamped `leadMs` after its receive time. */
const synced =
  (seq: number, leadMs = 0) =>
  (receivedMs: number) => ({ id: seq, boot: 'b', seq, tq: 'sync', ts: receivedMs + leadMs });

/** Makes a store's writes fail, or reject points. */
function intercept({ client }: Output, check: (point: Point) => string | undefined): void {
  const write = client.write.bind(client);
  client.writeReadings = (batch, indexes, signal) =>
    client.write(
      Array.from(indexes, (index) => new ReadingPoint(batch.reading(index))),
      signal,
    );
  client.write = async (points, signal) => {
    const reasons = points.map(check);
    await write(
      points.filter((_, index) => reasons[index] === undefined),
      signal,
    );
    return { rejected: reasons.flatMap((reason, index) => (reason === undefined ? [] : { index, reason })) };
  };
}

describe('after a correction of the clock', () => {
  it('readings that arrived one by one move in one write', async () => {
    const { store, site, gateway, has } = await setUp(BEHIND_MS);
    for (const id of [1, 2, 3]) {
      site.publish({ id });
      await balanced(gateway, id);
      await gateway.readings.retimer.flush();
    }
    const write = vi.spyOn(store.client, 'write');
    site.step(-BEHIND_MS);
    await has('1@1', '2@2', '3@3');
    expect(write.mock.calls.map(([points]) => points.length)).toContain(3);
  });

  it('readings with a receive time move, and the history and the devices’ own timestamps among them stay', async () => {
    const { store, site, gateway, has } = await setUp(BEHIND_MS);
    await store.client.write([point(90, site.now() + 1_500), point(91, site.now() + 4_500)]);
    site.publish({ id: 1 }, { id: 2, boot: 'b', seq: 1 }, (ts) => ({ id: 3, ts }), [{ n: 'id', v: 4, t: -0.25 }], {
      id: 5,
    });
    await balanced(gateway, 5);
    site.step(-BEHIND_MS);
    site.publish({ id: 6 });
    await has(
      `90@${BEHIND_S + 1.5}`,
      `3@${BEHIND_S + 3}`,
      `91@${BEHIND_S + 4.5}`,
      '1@1',
      '2@2',
      '4@3.75',
      '5@5',
      '6@6',
    );
    await balanced(gateway, 6);
  });

  it('readings move once although their old and new times overlap, and on with each further step', async () => {
    const { site, gateway, has } = await setUp(6_000);
    const ids = Array.from({ length: 20 }, (_, at) => at + 1);
    const at = (offsetS: number): string[] => ids.map((id) => `${id}@${id + offsetS}`);
    site.publish(...ids.map((id) => ({ id })));
    await has(...at(6));
    site.step(HOUR_MS);
    await has(...at(3_606));
    site.step(-HOUR_MS - 6_000);
    await has(...at(0));
    await balanced(gateway, 20);
  });

  it('a step to 1970 moves nothing, and its readings move when it is undone', async () => {
    const { site, gateway, has } = await setUp(0);
    site.publish({ id: 1 });
    site.step(-NOW_MS);
    site.publish({ id: 2 });
    await balanced(gateway, 2);
    await has(`2@${2 - NOW_MS / 1_000}`, '1@1');
    site.step(NOW_MS);
    await has('1@1', '2@2');
  });

  it('a true timestamp that was refused is stored, and one that is still in the future is not', async () => {
    const { site, gateway, has } = await setUp(BEHIND_MS);
    site.publish({ id: 1, boot: 'b', seq: 1, ts: NOW_MS + 1_000 }, { id: 2, ts: NOW_MS + HOUR_MS });
    await eventually(() => expect(gateway.readings.delivery.letters.size).toBe(2));
    site.step(-BEHIND_MS + 2 * HOUR_MS);
    site.step(-2 * HOUR_MS);
    await has('1@1');
    await eventually(async () => expect((await gateway.status()).counts).toMatchObject({ stored: 1, rejected: 1 }));
    await eventually(() => expect(gateway.readings.delivery.letters.size).toBe(1));
  });

  it('readings that a store’s retention rejected are stored', async () => {
    const { store, site, gateway, has } = await setUp(-NOW_MS);
    intercept(store, ({ timeNs }) => (timeNs < 10n ** 18n ? 'points beyond retention policy' : undefined));
    site.publish({ id: 1 }, { id: 2, boot: 'b', seq: 1 });
    await eventually(async () => expect((await gateway.status()).counts.rejected).toBe(2));
    site.step(NOW_MS);
    await has('1@1', '2@2');
    await balanced(gateway, 2);
  });

  it('a reading that a store rejects at its new time keeps the old point, and is reported', async () => {
    const { store, site, gateway, has } = await setUp(BEHIND_MS);
    intercept(store, ({ fields, timeNs }) => (fields['id'] === 1 && timeNs > NOW_MS * 1e6 ? 'no' : undefined));
    site.publish({ id: 1 }, { id: 2 });
    site.step(-BEHIND_MS);
    await has(`1@${BEHIND_S + 1}`, '2@2');
    await eventually(async () => expect((await gateway.status()).gaps).toMatchObject([{ count: 1 }]));
  });
});

describe('a device that says `sync`', () => {
  it.each([BEHIND_MS, YEAR_MS])(
    'moves if it followed a clock %i ms off, until it has stepped too',
    async (wrongByMs) => {
      const { site, gateway, has } = await setUp(wrongByMs);
      site.publish(synced(1, -20_000), synced(2));
      site.step(-wrongByMs);
      site.publish(synced(3, wrongByMs), synced(4));
      await has('1@-19', '2@2', '3@3', '4@4');
      await balanced(gateway, 4);
    },
  );

  it('moves also if it steps before the broker does', async () => {
    const { site, has } = await setUp(-120_000);
    site.publish(synced(1), synced(2, 120_000));
    site.step(120_000);
    await has('1@1', '2@2');
  });

  it('stays if its backlog has true times, which pass the wrong ones', async () => {
    const { site, gateway, has } = await setUp(BEHIND_MS);
    site.publish(synced(1, -9_000), synced(2), synced(3, 9_000), { id: 4 });
    site.step(-BEHIND_MS);
    await has(`1@${BEHIND_S - 8}`, `2@${BEHIND_S + 2}`, `3@${BEHIND_S + 12}`, '4@4');
    await balanced(gateway, 4);
  });

  it('stays if it has the true time while the clock is ahead, and is refused if it is ahead by another amount', async () => {
    const { site, gateway, has } = await setUp(YEAR_MS);
    site.publish(synced(1, -YEAR_MS), { id: 2 });
    site.step(-YEAR_MS);
    site.publish(synced(3, HOUR_MS));
    await has('1@1', '2@2');
    await eventually(() => expect(gateway.readings.delivery.letters.size).toBe(1));
  });
});

describe('the move', () => {
  it('resumes after a restart in its middle, and is not repeated once it is done', async () => {
    const { store, site, gateway, has } = await setUp(BEHIND_MS);
    site.publish({ id: 1 }, { id: 2 });
    await balanced(gateway, 2);
    const write = store.client.write.bind(store.client);
    store.client.write = async (points) => {
      await write(points);
      throw new LatticeError('STORE_UNREACHABLE', 'The response was lost.');
    };
    site.step(-BEHIND_MS);
    await has(`1@${BEHIND_S + 1}`, `2@${BEHIND_S + 2}`, '1@1', '2@2');
    await eventually(() => expect(gateway.readings.retimer.problems()[0]?.reason).toMatch(/2 readings.*was lost/));
    await gateway.stop();
    store.client.write = write;
    await site.restartBroker();
    const { dataDir } = gateway;
    const second = await site.start({ dataDir });
    await has('1@1', '2@2');
    await eventually(() => expect(second.readings.retimer.isSettled).toBe(true));
    await second.stop();
    const third = await site.start({ dataDir });
    await balanced(third, 2);
    expect(third.readings.retimer.isSettled).toBe(true);
  });

  it('is repeated by a gateway that reads the journal again', async () => {
    const { site, gateway, has } = await setUp(BEHIND_MS);
    site.origin.losesCommits = true;
    site.publish({ id: 1 }, { id: 2, boot: 'b', seq: 1 });
    site.step(-BEHIND_MS);
    await has('1@1', '2@2');
    await gateway.stop();
    await site.restartBroker();
    await balanced(await site.start(), 2);
    await has('1@1', '2@2');
  });

  it('waits for a store that is offline, and then deletes what a repair copied back from it', async () => {
    const copy = await embeddedStore();
    const { store, site, gateway, has } = await setUp(BEHIND_MS, copy);
    let isOffline = true;
    intercept(copy, () => {
      if (isOffline) throw new LatticeError('STORE_UNREACHABLE', 'offline');
      return undefined;
    });
    const written: Point[] = [];
    intercept(store, (each) => void written.push(each));
    site.publish({ id: 1 });
    await has(`1@${BEHIND_S + 1}`);
    site.step(-BEHIND_MS);
    await has('1@1');
    expect(gateway.readings.retimer.problems()[0]?.reason).toContain(`Waiting for ${copy.client.name}`);
    await store.client.write(written.slice(0, 1));
    isOffline = false;
    await eventually(async () => expect(await copy.readings()).toEqual(['1@1']));
    await has('1@1');
    await balanced(gateway, 1);
  });
});

describe('readings that stay at a wrong time are reported', () => {
  const reported = (gateway: TestPipeline, text: RegExp) =>
    eventually(async () => expect((await gateway.status()).gaps.map(gapText)).toEqual([expect.stringMatching(text)]));

  it('for a store that cannot delete, which gets the right points too', async () => {
    const client = Object.assign(new PointStore(), { isUp: true });
    const { site, gateway, has } = await setUp(BEHIND_MS, {
      client,
      target: { driver: 'line-protocol', url: 'http://127.0.0.1:1/write' },
    });
    site.publish({ id: 1 }, { id: 2 });
    site.step(-BEHIND_MS);
    await has('1@1', '2@2');
    await reported(gateway, /^points has 2 readings at a wrong time/);
    expect([...client.points.values()].filter(({ timeNs }) => timeNs > NOW_MS * 1e6)).toHaveLength(2);
  });

  it('if the broker restarts while it is 1970', async () => {
    const { site, gateway } = await setUp(-NOW_MS);
    site.publish({ id: 1 }, { id: 2 });
    await balanced(gateway, 2);
    await site.restartBroker();
    await reported(gateway, /^g1 has 2 readings at a wrong time/);
  });

  it('if there was no room to keep them', async () => {
    const store = await embeddedStore();
    const site = wrongSite(BEHIND_MS, [store]);
    const gateway = await site.start({ buffer: { bytesMax: 1_024 * 1_024 } });
    const count = 4_000;
    site.publish(...Array.from({ length: count }, (_, id) => ({ id, note: 'n'.repeat(50) })));
    await balanced(gateway, count);
    site.step(-BEHIND_MS);
    await eventually(async () => {
      const { gaps } = await gateway.status();
      const readings = await store.readings();
      expect(readings).toHaveLength(count);
      expect(gaps).toMatchObject([{ count: readings.filter((each) => each.includes('@-')).length }]);
      expect(gaps[0]?.count).toBeLessThan(count);
    });
  });
});
