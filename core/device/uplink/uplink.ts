import { join } from 'node:path';
import { codeOf, messageOf } from '../../base/errors/index.ts';
import { checkJsonVersion, type FormatCheck, unknownJsonKind } from '../../base/files/index.ts';
import type { Random } from '../../base/random/index.ts';
import type { Clock } from '../../base/time/index.ts';
import { checkLogFormat, type DurableLog, openLog } from '../../base/wal/index.ts';
import type { DeviceMeta, DeviceReply, TopicKind } from '../../protocol/index.ts';
import {
  DeviceLink,
  type DeviceLinkEvents,
  type DeviceLogin,
  type KnownNodes,
  type Link,
  SHADOW_HEARD,
} from '../link/index.ts';
import type { DeviceTls } from '../tls/index.ts';
import { newBootId, openBoots } from './boots.ts';
import type { UplinkConfig, UplinkLog } from './config.ts';
import { LiveReadings } from './live-readings.ts';
import { openShimLogin } from './login.ts';
import { openKnownNodes } from './nodes.ts';
import { Published } from './published.ts';
import { Publisher } from './publisher.ts';
import { Recorder } from './recorder.ts';
import type { BackfillOrder } from './spans.ts';
import { openShimTime, type Timestamps } from './time/index.ts';

const JSON_FILES = [
  'settings.json',
  'login.json',
  'sensor-names.json',
  'under-way.json',
  'time-lines',
  'releases/state.json',
];

/** A device's way to the mesh, for the shim and the library: a disk buffer, its publisher, time sync and the broker connection. */
export interface Uplink {
  readonly recorder: Recorder;
  readonly timestamps: Timestamps;
  readonly account: DeviceLogin;
  readonly nodes: KnownNodes;
  readonly link: Pick<Link, 'isUp' | 'publish'>;
  /** The readings that no broker has acknowledged, including those of earlier runs. */
  readonly buffered: number;
  counts(): { recorded: number; acknowledged: number; dropped: number };
  /** Publishes the reply to a method call; resolves when it is acknowledged, or at once while offline. */
  answer(reply: DeviceReply): Promise<void>;
  /** With `connects` false, it only buffers. */
  start(connects?: boolean): void;
  /** While connected, waits up to `drainMs` for acknowledgements. Then publishes `offline` and closes the buffer. */
  stop(drainMs: number): Promise<void>;
}

export interface UplinkDeps {
  clock: Clock;
  random: Random;
  log: UplinkLog;
  tls: DeviceTls | undefined;
  meta: DeviceMeta;
  /** The kernel's boot id, if it has one. */
  osBootId: string | undefined;
  order: () => BackfillOrder;
  /** Whether the device may search for its site by mDNS. Default: no. */
  isDiscoveryOn?: () => boolean;
  /** None is called before `start`. `heard` gets method calls, secrets and shadow messages. */
  events: Required<Omit<DeviceLinkEvents, 'heardForeign'>>;
}

const SEGMENT_BYTES = 4 * 1024 * 1024;
/** The fewest log segments: the size limit is enforced by dropping whole segments, so there must be several. */
const SEGMENTS_MIN = 8;
const CURSOR = 'publisher';

/** Rejects with DATA_LOCKED, DISK_FULL, DISK_FAILED or FORMAT_UNSUPPORTED, and then leaves the folder unlocked. */
export async function openUplink(config: UplinkConfig, deps: UplinkDeps): Promise<Uplink> {
  const { bytesMax } = config.buffer;
  await checkShimFormats(config.dataDir);
  const log = await openLog(
    {
      directory: join(config.dataDir, 'readings'),
      bytesMax,
      segmentBytes: Math.min(SEGMENT_BYTES, Math.floor(bytesMax / SEGMENTS_MIN)),
      atBound: 'drop-oldest',
      checkRecord: unknownReadingFormat,
    },
    { clock: deps.clock },
  );
  return assemble(config, deps, log).catch(async (error: unknown) => {
    await log.close().catch(() => {});
    throw error;
  });
}

async function assemble(config: UplinkConfig, deps: UplinkDeps, log: DurableLog): Promise<Uplink> {
  const { site, device, dataDir, windowMax } = config;
  const { clock, random, log: logger, events } = deps;
  const cursor = await log.cursor(CURSOR);
  const positions = { cursorPosition: cursor.position, nextPosition: log.nextPosition };
  const published = await Published.open(join(dataDir, 'published'), positions, clock);
  const boots = await openBoots(join(dataDir, 'boot-id'), log, published.position, random);
  const append = async (record: Uint8Array): Promise<number> => {
    if (!boots.isDurable) await boots.save();
    return log.append(record);
  };
  const account = await openShimLogin(config, logger);
  const nodes = await openKnownNodes(config, deps);
  const time = await openShimTime(config, {
    ...deps,
    readings: log,
    random: random.fork('time'),
    account,
    publish: (payload) => link.publish('time', payload, { qos: 0 }),
  });
  const link: DeviceLink = new DeviceLink({
    ...deps,
    site,
    device,
    brokers: config.brokers,
    nodes,
    login: account,
    hears: [...time.hears, ...SHADOW_HEARD, 'cmd', '$secrets'],
    random: random.fork('link'),
    events: {
      up(broker) {
        publisher.linkUp();
        live?.linkUp();
        time.linkUp();
        events.up(broker);
      },
      down(error) {
        publisher.linkDown();
        live?.linkDown();
        time.linkDown();
        events.down(error);
      },
      refused: events.refused,
      heard: (kind: TopicKind, payload) =>
        time.hears.includes(kind) ? time.heard(payload) : events.heard(kind, payload),
    },
  });
  const { timestamps } = time;
  const sending = { link, clock, timestamps, windowMax, source: { site, device } };
  const live =
    config.buffer.wear === 'normal'
      ? undefined
      : await LiveReadings.open({
          ...sending,
          boot: newBootId(random),
          keep: async (records) => {
            await Promise.all(records.map((record) => append(Buffer.from(record))));
          },
          onFault: (error) =>
            logger.error({ code: codeOf(error), err: messageOf(error) }, 'could not write readings to disk'),
          path: join(dataDir, 'under-way.json'),
        });
  const recorder = new Recorder({ append }, timestamps, live);
  const publisher = new Publisher({
    ...sending,
    log,
    cursor,
    published,
    boots,
    order: deps.order,
    onGap: (error, readings) => logger.error({ code: error.code, readings }, error.toLine()),
  });
  return {
    recorder,
    timestamps,
    account,
    nodes,
    link,
    get buffered() {
      const first = Math.max(log.firstPosition, cursor.position);
      const lengths = published.left.map(({ from, to }) => Math.min(to, log.durablePosition) - Math.max(from, first));
      return lengths.reduce((sum, length) => sum + Math.max(0, length), live?.unacknowledged ?? 0);
    },
    counts: () => ({
      recorded: recorder.recorded,
      acknowledged: publisher.acknowledged + (live?.acknowledged ?? 0),
      dropped: publisher.dropped,
    }),
    answer: (reply) =>
      new Promise((resolve) => {
        if (!link.publish('reply', JSON.stringify(reply), { qos: 1 }, resolve)) resolve();
      }),
    start(connects = true) {
      publisher.start();
      live?.start();
      if (connects) link.start();
    },
    async stop(drainMs) {
      try {
        await live?.stop(drainMs);
        await publisher.stop(drainMs);
      } finally {
        await time.stop();
        await link.stop();
        await nodes.stop();
        await log.close();
      }
    },
  };
}

const unknownReadingFormat: FormatCheck = (record) => unknownJsonKind(record, ['ts', '@', 'tq']);

/** Checks a shim's data before anything is written; the buffer's records are checked as it opens. Rejects with FORMAT_UNSUPPORTED. */
async function checkShimFormats(dataDir: string): Promise<void> {
  for (const name of JSON_FILES) await checkJsonVersion(join(dataDir, name));
  await checkLogFormat(join(dataDir, 'readings'));
  await checkLogFormat(join(dataDir, 'calls'), (record) => unknownJsonKind(record, ['begun', 'id']));
}
