import { hash } from 'node:crypto';
import { BoundedSemaphore } from '../../../../core/auth/index.ts';
import { asBuffer, tryParseJson } from '../../../../core/base/bytes/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { bucketStart, MINUTE_MS, waitAtMost } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { requestSchema, VERDICT } from '../../../../core/hub/history.ts';
import { decodePoints } from '../../../../core/hub/points.ts';
import { printable } from '../../../../core/hub/readings.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { MEASUREMENTS } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { Lock, Session } from '../../../cluster/coordination/index.ts';
import type { Needs } from '../../../wiring/index.ts';
import type { Lineage } from '../lineage/lineage.ts';
import type { ReadingsReceiver } from '../readings/receiver.ts';
import type { Receiver, ReceiverContext, Sender } from '../receiver.ts';
import { RecordStore } from '../records/store.ts';
import type { Rewrite } from './editor.ts';
import { type Caller, HistoryTasks } from './tasks.ts';

/**
 * How long a request waits for its history task. After that the hub responds `busy` and the task continues in the background, so that it
 * does not hold up the site's live readings.
 */
const RESPONSE_MS = 3_000;
const SYNC_TIMEOUT_MS = 10_000;
/** What each operation is charged against the site's daily quota, in values. */
const COST = { request: 500, valueRead: 0.05, change: 5_000 };

export interface EditsReceiver extends Receiver {
  rewrite(from: Sender, work: Rewrite): Promise<void> | undefined;
}

type Given = Needs<'cluster' | 'deps' | 'features' | 'readings' | 'state' | 'store'>;

/** Runs one history task at a time per site, and only a few at once in total. A site repeats its request until it gets the result. */
export function historyReceivers(site: Given, context: ReceiverContext): [EditsReceiver, Receiver] {
  const { config, clock, cluster, deps } = site;
  const { writer, usage, drained } = context.receiver(SECTION.live) as ReadingsReceiver;
  const tasks = outputOf(config.store).language && new HistoryTasks(config, site.store, clock);
  const [reads, changes] = [4, 8].map((atOnceMax) => new BoundedSemaphore({ atOnceMax, waitingMax: 32 }));
  const jobs = new Map<string, { key: string; isOver: boolean; ack: Promise<number[]> }>();
  const faults = new Map<string, string>();
  const lineage = context.receiver(SECTION.claim) as Lineage;
  writer.onStored((from, points) => lineage.noteStored(from.site, points.map(msOf)));

  const charge = (from: Sender, values: number): void => usage.chargeWork(from, values, clock.wallMs());
  const callerOf = (from: Sender): Caller => ({
    ...writer.guardOf?.(from),
    site: from.site,
    ownership: lineage.ownershipOf(from.site),
    // No flush is needed. After the readings, the hub writes a token that identifies this request to the same store. A crash that loses the
    // readings also loses the token; the site's next request finds it missing, and the site resends.
    write: (points) => writer.write(from, points, { mustFlush: false }),
    charge: (values) => charge(from, values * COST.valueRead),
    drained,
    onChanged([fromMs, toMs]) {
      for (let ms = bucketStart(fromMs, MINUTE_MS); ms < toMs; ms += MINUTE_MS)
        site.readings.recovered.touched.note(ms);
    },
    async onMoved(device, to) {
      new RecordStore(site.state.shared, from.site).noteMoved(device, to);
      await site.state.shared.flushed(SYNC_TIMEOUT_MS);
      await site.features.emit({ kind: 'siteMove', site: from.site, from: device, to });
    },
    async exclusively(work) {
      charge(from, COST.change);
      const session = await Session.open(cluster.agreement.coordinator, deps, { ttlMs: 30_000 });
      try {
        const lock = await new Lock(session, `hub/${from.site}`).acquire({ timeoutMs: MINUTE_MS });
        // Pauses the site's writes. An external store is edited by copying, deleting and copying back, which would lose new readings.
        if (!outputOf(config.store).isEmbedded) writer.paused.add(from.site);
        await work(lock.lost);
      } finally {
        writer.paused.delete(from.site);
        await session.close();
      }
    },
  });

  async function run(from: Sender, body: Buffer): Promise<number[]> {
    const end = body.indexOf('\n');
    const request = tryParseJson(body.toString('utf8', 0, end), requestSchema);
    if (request === undefined) throw new LatticeError('HUB_REFUSED', 'The hub cannot read a request about history.');
    if (!tasks)
      throw new LatticeError('HUB_REFUSED', "The hub's store is write-only, so it cannot follow edits or fill gaps.");
    const { task } = request;
    const device = task.type === 'edit' && task.edit.kind !== 'delete' ? task.edit.to : '';
    const sample = { measurement: MEASUREMENTS.reading, tags: { device }, fields: {}, timeNs: 0n };
    usage.charge(from, [sample], clock.wallMs(), false);
    charge(from, COST.request + body.length / 100);
    const refusal = device && usage.admit(from, sample);
    if (refusal) throw new LatticeError('HUB_OVER_QUOTA', `A rename waits, because ${refusal}.`);
    const points = () => (task.type === 'write' ? decodePoints(body.subarray(end + 1), from.site) : []);
    try {
      const ack = await (task.type === 'compare' ? reads : changes)?.enter(() =>
        tasks.run(callerOf(from), request, points()),
      );
      faults.delete(from.site);
      return ack ?? [VERDICT.busy];
    } catch (cause) {
      if (codeOf(cause) === 'HUB_OVER_QUOTA') throw cause;
      faults.set(from.site, printable(messageOf(cause)));
      // The store's own message has its address, which a site need not learn.
      throw new LatticeError('STORE_UNREACHABLE', "The hub cannot update this site's history now.", { cause });
    }
  }

  async function receive(from: Sender, body: Uint8Array): Promise<Uint8Array> {
    const [key, known] = [hash('sha1', body), jobs.get(from.site)];
    if (known && known.key !== key && !known.isOver) return Uint8Array.of(VERDICT.busy);
    const job = known?.key === key ? known : { key, isOver: false, ack: run(from, asBuffer(body)) };
    jobs.set(from.site, job);
    await waitAtMost(
      clock,
      RESPONSE_MS,
      job.ack.catch(() => {}).then(() => (job.isOver = true)),
    );
    if (!job.isOver) return Uint8Array.of(VERDICT.busy);
    if (jobs.get(from.site) === job) jobs.delete(from.site);
    return Uint8Array.from(await job.ack);
  }

  const findings = () =>
    [...faults]
      .filter(([name]) => context.members.get(name)?.state === 'connected')
      .slice(0, 10)
      .map(([name, cause]) => findingOf('HUB_DIFFERS', { aspect: 'hub-history', site: name }, { cause }));
  return [
    { kind: SECTION.edits, receive, rewrite: (from, work) => tasks?.rewrite(callerOf(from), work) },
    { kind: SECTION.digests, receive, findings, stop: () => tasks?.close() },
  ];
}
