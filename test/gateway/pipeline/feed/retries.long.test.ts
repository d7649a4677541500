import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type MeshStatus, statusText, withStore } from '../../../../cli/commands/status/status.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { SHARD, type TestPipeline, testSite } from './support.ts';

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
  const account = gateway.readings.delivery.account([SHARD]);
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
