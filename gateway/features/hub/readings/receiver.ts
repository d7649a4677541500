import { join } from 'node:path';
import { assertRoom, freeBytesOf, keepBytesFor } from '../../../../core/base/files/index.ts';
import { DEVICES_MAX } from '../../../../core/base/process/index.ts';
import { Cache } from '../../../../core/base/structures/index.ts';
import { repeat } from '../../../../core/base/time/index.ts';
import { hasPolicies, outputOf } from '../../../../core/clients/store-client/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { decodeBatch } from '../../../../core/hub/points.ts';
import { encodeReceipt, LAYOUT_BYTES_MAX, readSection } from '../../../../core/hub/readings.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { READING_LIMITS } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { type Finding, type Needs, noteLateWrite } from '../../../wiring/index.ts';
import type { Receiver } from '../receiver.ts';
import { copyBarrier } from './copy-barrier.ts';
import { COPY_QUEUE, CopyQueue } from './copy-queue.ts';
import { HubOutputs } from './outputs.ts';
import { Usage } from './usage.ts';
import { openUsageFiles } from './usage-files.ts';
import { HubWriter } from './writer.ts';

export interface ReadingsReceiver extends Receiver {
  writer: HubWriter;
  usage: Usage;
  /** Waits until every hub node has delivered its queued readings to the extra outputs. */
  drained(): Promise<void>;
}

const SAVE_MS = 60_000;
const LAYOUTS_PER_SITE = 8;
/** The year 2100: the limit for timestamps while the hub does not know the time. */
const LATEST_MS = 4_102_444_800_000;
/** Limits on all sites together. They leave room for the hub's own devices in the embedded store, where rollups add series and fields. */
const EMBEDDED_LIMITS = { devicesMax: DEVICES_MAX, namesMax: 3_000 };
const EXTERNAL_LIMITS = { devicesMax: 1_000_000, namesMax: 100_000 };

type Given = Needs<'cluster' | 'copies' | 'deps' | 'meshTime' | 'readings' | 'state' | 'store'>;

/** Creates the handlers for the two parts of a site's request that carry readings: `live` for recent ones, `backlog` for delayed ones. */
export async function readingsReceivers(site: Given): Promise<[ReadingsReceiver, Receiver]> {
  const { config, clock, cluster, deps } = site;
  const usage = new Usage(outputOf(config.store).isEmbedded ? EMBEDDED_LIMITS : EXTERNAL_LIMITS);
  const save = await openUsageFiles(usage, config.dataDir, site.log);
  const queueing = { directory: join(config.dataDir, 'hub-copies'), freeBytesMin: config.buffer.freeBytesMin, clock };
  const copies = site.copies.length > 0 ? await CopyQueue.open(site.copies, queueing) : undefined;
  const timer = repeat(clock, SAVE_MS, save);
  const stopping = new AbortController();
  const outputs = new HubOutputs(site.store, clock, deps.random.below(2 ** 32));
  const latestMs = (): number =>
    site.meshTime.isKnown && !site.meshTime.mayBeBehind ? clock.wallMs() + READING_LIMITS.futureMsMax : LATEST_MS;
  const checkSpace = async (isLive: boolean): Promise<void> => {
    if (!outputOf(config.store).isEmbedded) return;
    // Live readings need as much free disk space as the hub's own readings. A backlog needs the larger reserve that applies to imports.
    const { freeBytesMin } = config.buffer;
    assertRoom('the hub', await freeBytesOf(config.dataDir), 0, isLive ? freeBytesMin : keepBytesFor(freeBytesMin));
  };
  const writer = new HubWriter({ outputs, usage, clock, latestMs, checkSpace, signal: stopping.signal });
  const touch = toucherOf(site);
  writer.onStored((from, points) => {
    const times = points.map(msOf);
    noteLateWrite(site, Math.min(...times));
    return Promise.all([touch(times), copies?.append(from.site, points)]);
  });
  let peers: string[] = [];
  const stopListening = cluster.agreement.onMembers((names) => (peers = names));
  const live: ReadingsReceiver = {
    ...sectionReceiver(SECTION.live, writer),
    writer,
    usage,
    drained: copyBarrier({
      id: config.id,
      shared: site.state.shared,
      queue: copies,
      peers: () => peers,
      isUp: (peer) => cluster.agreement.transport.isUp(peer),
      clock,
      signal: stopping.signal,
    }),
    findings() {
      const found: Finding[] = copies?.findings() ?? [];
      if (writer.fault) found.push(findingOf('STORE_UNREACHABLE', { aspect: 'hub-store' }, { cause: writer.fault }));
      for (const name of usage.days.keys()) {
        const { rejected: count, reason: cause = '' } = usage.today(name, clock.wallMs());
        if (count > 0 && found.length < 10)
          found.push(findingOf('HUB_LACKS_READINGS', { aspect: 'hub-rejected', site: name }, { count, cause }));
      }
      return found;
    },
    status: () => ({
      limits: Object.entries({
        devices: usage.devices,
        'metric names': usage.names,
        'queued readings': writer.queue,
        ...(copies && { 'queued bytes': { used: copies.bytes, max: COPY_QUEUE.bytesMax } }),
      }).map(([name, { used, max }]) => ({
        name: `${name} of connected sites`,
        used,
        max,
        advice: 'More are refused. See docs/scaling.md.',
      })),
    }),
    stop() {
      timer.cancel();
      stopListening();
      stopping.abort();
      return Promise.all([save(), copies?.close()]);
    },
  };
  return [live, sectionReceiver(SECTION.backlog, writer)];
}

/**
 * Returns a function that marks the minutes of the given timestamps as needing a new rollup. With InfluxDB, the function also saves the
 * marks to disk. A crash would otherwise lose them: InfluxDB does not track changed minutes, and the hub has no buffer to replay sites'
 * readings from.
 */
export function toucherOf({ config, readings }: Needs<'readings'>): (timesMs: number[]) => Promise<void> {
  const { touched } = readings.recovered;
  const mustSave = hasPolicies(config.store) && !outputOf(config.store).isEmbedded;
  let saved = Promise.resolve();
  return (timesMs) => {
    const before = mustSave && touched.snapshot().join();
    for (const atMs of timesMs) touched.note(atMs);
    if (mustSave && touched.snapshot().join() !== before) saved = readings.checkpoints.save({ isForced: true });
    return saved;
  };
}

export function sectionReceiver(kind: number, writer: HubWriter): Receiver {
  const bySite = new Map<string, Cache<string, Uint8Array>>();
  return {
    kind,
    async receive(from, body) {
      const layouts = bySite.getOrInsertComputed(from.site, () => new Cache<string, Uint8Array>(LAYOUTS_PER_SITE));
      const batch = readSection(body, layouts.get(from.node));
      if (batch === undefined) return new Uint8Array();
      const options = { isLive: kind === SECTION.live, mustFlush: batch.mustFlush };
      const receipt = await writer.write(from, decodeBatch(batch, from.site), options);
      if (batch.layout.length <= LAYOUT_BYTES_MAX) layouts.set(from.node, batch.layout);
      return encodeReceipt(receipt);
    },
  };
}
