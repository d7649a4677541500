import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type MeshStatus, statusText, withStore } from '../../../../cli/offline/status/status.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { elapse, useFastClock } from '../../../support/fast-clock.ts';
import { type GatewayOptions, SHARD, TestOrigin, type TestPipeline, testSite } from './support.ts';

useFastClock();

/* Tests a device's retry of a stored and committed reading, when the retry is the first message that the shard's next owner reads. */
const T0 = Date.now() - 60_000;
const numbered = (...seqs: number[]): object[] => seqs.map((seq) => ({ boot: 'b', seq, ts: T0 + seq, v: 1 }));

type Site = ReturnType<typeof testSite>;

/**
 * Waits until `received` messages are settled. Returns a function that gives `lattice status` for a number of points lost by the
 * store.
 */
async function statusAt(site: Site, gateway: TestPipeline, received: number): Promise<(lost?: number) => MeshStatus> {
  const delivery = await eventually(async () => {
    const status = await gateway.status();
    expect(status.counts).toMatchObject({ received, queued: 0 });
    return status;
  });
  const parts = { site: 'home', brokers: [], brokersDown: [], gateways: [], gatewaysDown: [], closed: true };
  const account = gateway.account();
  const storeCount = site.points().filter(({ fields }) => 'seq' in fields).length;
  return (lost = 0) =>
    withStore({ ...parts, delivery, account }, { storeCount, storePoints: site.points().length - lost });
}

async function commitFirst({ origin }: Site, messages: object[]): Promise<void> {
  origin.publish(messages);
  await eventually(() => expect(origin.cursor.offset).toBe(messages.length));
}

async function expectOneRetry(site: Site, gateway: TestPipeline): Promise<void> {
  const status = await statusAt(site, gateway, 5);
  expect(site.points()).toHaveLength(4);
  expect(status()).toMatchObject({ delivery: { counts: { stored: 5 } }, storeLacks: 0, closed: true });
  expect(statusText(status())).toContain('up to 1 retries counted as stored');
  expect(status(1)).toMatchObject({ storeLacks: 1, closed: false });
}

it('reports a retry that the failed owner read and did not commit', async () => {
  const site = testSite({ syncMs: 200 });
  const first = await site.start();
  await commitFirst(site, [{ v: 0 }, ...numbered(1, 2)]);
  site.origin.losesCommits = true;
  site.origin.publish(numbered(2, 3));
  await statusAt(site, first, 5);
  await first.stop();
  site.origin.losesCommits = false;
  const { dedupIndex, delivery } = first.readings.recovered;
  const second = await site.start({
    prepare: ({ recovered }) => {
      recovered.dedupIndex.merge(SHARD, dedupIndex.fates(SHARD));
      recovered.delivery.journals.open('b1', 'e1');
      recovered.delivery.journals.mergeReplayEnds(SHARD, delivery.journals.replayEnds(SHARD));
    },
  });
  await expectOneRetry(site, second);
});

it('reports a retry after a crash between two checkpoints, and commits the uncertainty', async () => {
  const site = testSite({ syncMs: 200 });
  const first = await site.start();
  const path = join(first.dataDir, 'progress.json');
  const checkpoint = await eventually(() => readFile(path));
  await commitFirst(site, [{ v: 0 }, ...numbered(1, 2)]);
  await first.stop();
  await writeFile(path, checkpoint);
  site.origin.publish(numbered(2, 3));
  await expectOneRetry(site, await site.start({ dataDir: first.dataDir }));
  // The four numbered messages count as `uncertain`, because each was received before the gateway that read it started.
  await eventually(() => expect(site.origin.cursor).toMatchObject({ offset: 5, counts: { uncertain: 4 } }));
});

it("reports a retry that is read before the previous owner's sequence numbers arrive", async () => {
  const site = testSite({ syncMs: 200 });
  const first = await site.start();
  await commitFirst(site, [{ v: 0 }, ...numbered(1, 2)]);
  await first.stop();
  site.origin.publish(numbered(2, 3));
  const second = await site.start();
  await statusAt(site, second, 5);
  second.readings.recovered.dedupIndex.merge(SHARD, first.readings.recovered.dedupIndex.fates(SHARD));
  await expectOneRetry(site, second);
});

it('does not take forgotten sequence numbers, or later readings, for retries', async () => {
  const site = testSite({ syncMs: 200 });
  const first = await site.start();
  await statusAt(site, first, 0);
  await commitFirst(site, [{ boot: 'a', seq: 1, v: 1 }]);
  await first.stop();
  const second = await site.start();
  await statusAt(site, second, 1);
  const laterMs = Date.now() + 1_000;
  site.origin.publish([{ boot: 'b', seq: 1, ts: laterMs, v: 1 }], { receivedMs: laterMs });
  const status = await statusAt(site, second, 2);
  expect(status(1)).toMatchObject({ delivery: { storedRetries: 0 }, storeLacks: 1 });
});

/** A reading that only its timestamp identifies, taken now by a clock that is `offsetMs` ahead. */
const timed = (offsetMs = 0): object => ({ ts: Math.round(systemClock.wallMs()) + offsetMs, v: 1 });
const send = (origin: TestOrigin, payloads: object[]): void =>
  origin.publish(payloads, { receivedMs: Math.round(systemClock.wallMs()) });

/** Takes ten readings, 200 ms apart, and sends each at once if there is a broker. */
async function report(origin: TestOrigin | undefined, reading: (seq: number) => object): Promise<object[]> {
  const readings = [];
  for (let seq = 1; seq <= 10; seq++) {
    readings.push(reading(seq));
    if (origin !== undefined) send(origin, readings.slice(-1));
    await elapse(200);
  }
  return readings;
}

const committed = (origin: TestOrigin): Promise<void> =>
  eventually(() => expect(origin.cursor.offset).toBe(origin.messages.length));

/** Answers a lookup with all stored readings. */
const readerOf = ({ points }: Site): NonNullable<GatewayOptions['reader']> => ({
  query: async () => {
    const values = points().map(({ timeNs }) => [Number(timeNs / 1_000_000n), null, 'sync']);
    return [{ name: 'reading', columns: ['time', 'seq', 'tq'], values }];
  },
});

describe('readings without a sequence number, around a restart', () => {
  it.each([
    ['right', 0],
    ['an hour behind', -3_600_000],
    ['20 s ahead', 20_000],
  ])('allows for the retries, and for no other reading, of a device whose clock is %s', async (_, offsetMs) => {
    const site = testSite({ syncMs: 200 });
    const first = await site.start();
    const retried = await report(site.origin, () => timed(offsetMs));
    await committed(site.origin);
    site.origin.losesCommits = true;
    await report(site.origin, () => timed(offsetMs));
    await statusAt(site, first, 20);
    await first.stop();
    site.origin.losesCommits = false;
    send(site.origin, [...retried, ...(await report(undefined, () => timed(offsetMs)))]);
    await elapse(200);
    const status = await statusAt(site, await site.start(), 40);
    expect(site.points()).toHaveLength(30);
    expect(status()).toMatchObject({ delivery: { storedRetries: 10 }, storeLacks: 0, closed: true });
    expect(status(1)).toMatchObject({ storeLacks: 1, closed: false });
  });

  it.each(['before', 'after'])('asks the store about old readings that arrive %s the gateway starts', async (when) => {
    const site = testSite({ syncMs: 200 });
    const first = await site.start();
    const retried = await report(site.origin, () => timed());
    await committed(site.origin);
    await first.stop();
    const payloads = [...retried.slice(-3), timed(-60_000)];
    if (when === 'before') send(site.origin, payloads);
    await elapse(200);
    const second = await site.start({ reader: readerOf(site) });
    await elapse(200);
    if (when === 'after') send(site.origin, payloads);
    const status = await statusAt(site, second, 14);
    const [storedRetries, overwritten] = when === 'before' ? [3, 0] : [0, 3];
    expect(status()).toMatchObject({ delivery: { storedRetries, counts: { overwritten } }, closed: true });
    expect(status(1)).toMatchObject({ storeLacks: 1, closed: false });
  });
});

describe('a device that fails over', () => {
  function twoBrokers() {
    const [b1, b2] = [new TestOrigin(), new TestOrigin()];
    const origins = ['b1', 'b2'].map((id) => ({ id, isReachable: true }));
    const site: Site = testSite({
      syncMs: 200,
      reader: { query: (...query) => readerOf(site).query(...query) },
      request: async (request) =>
        request.type === 'origins' ? { type: 'origins', origins } : (request.origin === 'b1' ? b1 : b2).answer(request),
    });
    return { site, b1, b2 };
  }

  it.each([
    ['timestamps', () => timed()],
    ['sequence numbers', (seq: number) => ({ ...timed(), boot: 'b', seq })],
  ])('retries readings with %s, whose originals another gateway counts', async (_, reading) => {
    const { site, b1, b2 } = twoBrokers();
    const other = testSite({ syncMs: 200 });
    const survivor = await site.start();
    await statusAt(site, survivor, 0);
    // The gateway beside b1 has owned the shard since before the readings, and is cut off with it.
    b1.hasLeft = true;
    const cutOff = await other.start();
    await statusAt(other, cutOff, 0);
    send(b2, await report(other.origin, reading));
    await Promise.all([committed(other.origin), committed(b2)]);
    Object.assign(b1, other.origin);
    const status = await statusAt(site, survivor, 20);
    expect(site.points()).toHaveLength(10);
    expect(status()).toMatchObject({ delivery: { storedRetries: 10 }, storeLacks: 0, closed: true });
    expect(status(1)).toMatchObject({ storeLacks: 1, closed: false });
  });

  it('still reports the loss of a store that had only possible retries', async () => {
    const { site, b1, b2 } = twoBrokers();
    const gateway = await site.start();
    await statusAt(site, gateway, 0);
    b1.hasLeft = true;
    send(b2, await report(undefined, () => timed()));
    const status = await statusAt(site, gateway, 10);
    expect(status(10)).toMatchObject({ storeLacks: 10, closed: false });
  });

  it('suspects only the first seconds of a device whose clock is wrong, however long a broker is down', async () => {
    const { site, b1, b2 } = twoBrokers();
    const gateway = await site.start();
    await statusAt(site, gateway, 0);
    b1.hasLeft = true;
    await elapse(2_000);
    for (let round = 0; round < 4; round++) {
      await report(b2, () => timed(-60_000));
      await elapse(10_000);
    }
    expect((await statusAt(site, gateway, 40))().delivery?.storedRetries).toBe(10);
  });
});
