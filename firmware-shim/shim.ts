import { join } from 'node:path';
import type { Logger } from 'pino';
import { DeviceLink, SHADOW_HEARD, ShadowClient } from '../core/device/link/index.ts';
import { readDeviceTls } from '../core/device/tls/index.ts';
import { useEncryption } from '../core/encryption/index.ts';
import { codeOf, messageOf } from '../core/errors/index.ts';
import { isTlsUrl } from '../core/net/index.ts';
import type { DeviceMeta, ShadowState } from '../core/protocol/index.ts';
import { type Random, systemRandom } from '../core/random/index.ts';
import { type Clock, systemClock, waitAtMost } from '../core/time/index.ts';
import { VERSION } from '../core/version.ts';
import { openLog } from '../core/wal/index.ts';
import { newBootId, openBoots } from './boots.ts';
import { openShimCalls } from './commands/index.ts';
import type { ShimConfig } from './config.ts';
import { checkShimFormats, unknownReadingFormat } from './formats.ts';
import { LiveReadings } from './live-readings.ts';
import { openShimLogin } from './login.ts';
import { Published } from './published.ts';
import { Publisher } from './publisher.ts';
import { Recorder } from './recorder.ts';
import { Sampling } from './sampling.ts';
import { nodeSensorFs } from './sensor-fs.ts';
import { SettingsFile } from './settings.ts';
import { parseInput } from './socket/parse-input.ts';
import { listenOnSocket } from './socket/socket-server.ts';
import { openShimTime } from './time/index.ts';
import { openShimUpdates } from './updates/index.ts';

export interface Shim {
  /** The metrics that the sensors reported at startup. */
  readonly sensors: string[];
  counts(): { recorded: number; acknowledged: number; dropped: number };
  /** Whether samples are taken on time and reach the disk. */
  isWell(): boolean;
  /** Briefly drains in-flight readings, publishes `offline` and closes. Idempotent. */
  stop(): Promise<void>;
}

const DRAIN_TIMEOUT_MS = 2_000;
/** Limits the wait for a running sample: thermometers may take ten seconds, but shutdown has only four. */
const SAMPLE_TIMEOUT_MS = 1_000;
const SEGMENT_BYTES = 4 * 1024 * 1024;
/** The fewest log segments: the size limit is enforced by dropping whole segments, so there must be several. */
const SEGMENTS_MIN = 8;
const CURSOR = 'publisher';

/**
 * Starts a shim: sensors and the socket feed the log, which is published to the broker. Rejects with DATA_LOCKED, DISK_FULL and
 * others.
 */
export async function startShim(
  config: ShimConfig,
  deps: {
    log: Logger;
    clock?: Clock;
    random?: Random;
    recentLog?: (linesMax: number) => readonly string[];
    /** Receives the connection state: `Connected to URL`, or an error code and its message. */
    onStatus?: (text: string) => void;
    /** Exits so that another release can start. Without it, updates are off. */
    restart?: () => void;
  },
): Promise<Shim> {
  const { log: logger, clock = systemClock, random = systemRandom(), recentLog = () => [] } = deps;
  const fs = nodeSensorFs(config.sysfsRoot);
  const { bytesMax } = config.buffer;
  await useEncryption(config);
  const tls = config.brokers.some(isTlsUrl) ? readDeviceTls(config) : undefined;
  await checkShimFormats(config.dataDir);
  const log = await openLog(
    {
      directory: join(config.dataDir, 'readings'),
      bytesMax,
      segmentBytes: Math.min(SEGMENT_BYTES, Math.floor(bytesMax / SEGMENTS_MIN)),
      atBound: 'drop-oldest',
      checkRecord: unknownReadingFormat,
    },
    { clock },
  );
  const cursor = await log.cursor(CURSOR);
  const published = await Published.open(
    join(config.dataDir, 'published'),
    { cursorPosition: cursor.position, nextPosition: log.nextPosition },
    clock,
  );
  const boots = await openBoots(join(config.dataDir, 'boot-id'), log, published.position, random);
  const append = async (record: Uint8Array): Promise<number> => {
    if (!boots.isDurable) await boots.save();
    return log.append(record);
  };
  const account = await openShimLogin(config, logger);
  const time = await openShimTime(config, {
    fs,
    readings: log,
    clock,
    random: random.fork('time'),
    log: logger,
    account,
    publish: (payload) => link.publish('time', payload, { qos: 0 }),
  });
  const live =
    config.buffer.wear === 'normal'
      ? undefined
      : await LiveReadings.open({
          clock,
          timestamps: time.timestamps,
          boot: newBootId(random),
          windowMax: config.windowMax,
          source: { site: config.site, device: config.device },
          link: {
            get isUp() {
              return link.isUp;
            },
            publish: (...given) => link.publish(...given),
          },
          keep: async (records) => {
            await Promise.all(records.map((record) => append(Buffer.from(record))));
          },
          onFault: (error) =>
            logger.error({ code: codeOf(error), err: messageOf(error) }, 'could not write readings to disk'),
          path: join(config.dataDir, 'under-way.json'),
        });
  const recorder = new Recorder({ append }, time.timestamps, live);
  const settings = await SettingsFile.open(join(config.dataDir, 'settings.json'), (reason) =>
    logger.warn({ reason }, 'could not read the saved shadow settings; requesting them again'),
  );
  const updater = await openShimUpdates(config, {
    account,
    clock,
    log: logger,
    random: random.fork('updates'),
    restart: deps.restart,
    tls: config.brokers.every(isTlsUrl) ? tls : undefined,
    acknowledged: () => publisher.acknowledged + (live?.acknowledged ?? 0),
    onChange: () => shadow.report(),
  });
  const sampling = await Sampling.open(config, {
    fs,
    clock,
    log: logger,
    recorder,
    settings: () => settings.current,
  });
  const shadow = new ShadowClient({
    state: () => ({
      ...(settings.current as ShadowState),
      intervalMs: sampling.intervalMs,
      ...updater?.reported(),
    }),
    apply: async (desired) => {
      const beforeMs = sampling.intervalMs;
      const { release, ...others } = desired;
      const isForUpdater = updater !== undefined && release !== undefined;
      const refused = await settings.apply(isForUpdater ? others : desired);
      if (sampling.intervalMs !== beforeMs) sampling.start();
      return isForUpdater ? [...refused, ...updater.desire(release)] : refused;
    },
    publish: (kind, payload, options) => link.publish(kind, payload, options),
    onFault: (error) => logger.warn({ code: codeOf(error), err: messageOf(error) }, 'could not apply the shadow'),
  });
  const meta: DeviceMeta = {
    name: config.device,
    manufacturer: 'lattice-shim',
    model: `${process.platform} ${process.arch}`,
    software: VERSION,
    source: 'sensor',
    ...(config.area === undefined ? {} : { area: config.area }),
  };
  const calls = await openShimCalls(config, {
    clock,
    log: logger,
    fs,
    meta,
    recentLog,
    nowMs: () => time.timestamps.nowMs(),
    read: () => sampling.readNow(),
    answer: (reply) =>
      new Promise((resolve) => {
        if (!link.publish('reply', JSON.stringify(reply), { qos: 1 }, resolve)) resolve();
      }),
  });
  const link = new DeviceLink({
    site: config.site,
    device: config.device,
    meta,
    brokers: config.brokers,
    login: account,
    tls,
    hears: [...time.hears, ...SHADOW_HEARD, 'cmd'],
    clock,
    random: random.fork('link'),
    events: {
      up: (broker) => {
        logger.info({ broker }, 'connected');
        deps.onStatus?.(`Connected to ${broker}`);
        publisher.linkUp();
        live?.linkUp();
        time.linkUp();
        shadow.linkUp();
        updater?.linkUp();
      },
      down: (error) => {
        logger.warn({ code: error.code, err: error.message }, 'connection lost; buffering readings on disk');
        deps.onStatus?.(`${error.code}: ${error.message}`);
        publisher.linkDown();
        live?.linkDown();
        updater?.linkDown();
      },
      refused: (error) => {
        logger.warn({ code: error.code, err: error.message }, 'no connection');
        deps.onStatus?.(`${error.code}: ${error.message}`);
      },
      heard: (kind, payload) => {
        if (kind === 'cmd') calls.take(payload);
        else if (!shadow.heard(kind, payload)) time.heard(payload);
      },
    },
  });
  const publisher = new Publisher({
    log,
    cursor,
    published,
    boots,
    timestamps: time.timestamps,
    link,
    clock,
    windowMax: config.windowMax,
    source: { site: config.site, device: config.device },
    order: () => settings.current.backfill ?? config.buffer.backfill,
    onGap: (error, readings) => logger.error({ code: error.code, readings }, error.toLine()),
  });

  const first = await sampling.readNow();
  const socket =
    config.socketPath === undefined
      ? undefined
      : await listenOnSocket({
          path: config.socketPath,
          isForGroup: config.socketGroup,
          accept: async (line) => {
            const { values, tsMs } = parseInput(line, time.timestamps.latestMs());
            await recorder.record(values, tsMs);
          },
        });
  publisher.start();
  live?.start();
  updater?.start();
  link.start();
  sampling.start();

  let stopping: Promise<void> | undefined;
  const stop = async (): Promise<void> => {
    const sampled = sampling.stop();
    await updater?.stop();
    await shadow.stop();
    await calls.stop();
    await waitAtMost(clock, SAMPLE_TIMEOUT_MS, sampled);
    await socket?.close();
    await live?.stop(DRAIN_TIMEOUT_MS);
    await publisher.stop(DRAIN_TIMEOUT_MS);
    await time.stop();
    await link.stop();
    await log.close();
  };
  return {
    sensors: Object.keys(first),
    counts: () => ({
      recorded: recorder.recorded,
      acknowledged: publisher.acknowledged + (live?.acknowledged ?? 0),
      dropped: publisher.dropped,
    }),
    isWell: () => sampling.isWell,
    stop: () => {
      stopping ??= stop();
      return stopping;
    },
  };
}
