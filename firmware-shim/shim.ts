import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { assertUnreserved } from '../core/auth/index.ts';
import { codeOf, messageOf } from '../core/base/errors/index.ts';
import { type Random, systemRandom } from '../core/base/random/index.ts';
import { type Clock, systemClock, waitAtMost } from '../core/base/time/index.ts';
import { ShadowClient } from '../core/device/link/index.ts';
import { inputNames } from '../core/device/setup/inputs-config.ts';
import { openUplink, type Uplink } from '../core/device/uplink/index.ts';
import { isTlsUrl } from '../core/net/index.ts';
import type { ShadowState } from '../core/protocol/index.ts';
import { type AppPart, openApp } from './app/index.ts';
import { openShimCalls, type ShimCalls } from './commands/index.ts';
import type { ShimConfig } from './config.ts';
import type { HeldLines } from './gpio/index.ts';
import { HARDWARE_STATUS, openHardwareCheck } from './hardware-check.ts';
import type { InputDeps } from './inputs/input.ts';
import type { OpenPart, ShimPart } from './part.ts';
import { prepareUplink } from './prepare-uplink.ts';
import { Sampling } from './sampling.ts';
import { nodeSensorFs } from './sensor-fs.ts';
import { openSettings } from './settings.ts';
import { parseInput } from './socket/parse-input.ts';
import { listenOnSocket } from './socket/socket-server.ts';
import { openShimUpdates } from './updates/index.ts';

export interface Shim {
  /** The metrics that the sensors reported at startup. */
  readonly sensors: string[];
  counts(): { recorded: number; acknowledged: number; dropped: number };
  /** Whether samples are taken on time and reach the disk. */
  isWell(): boolean;
  /**
   * Briefly drains in-flight readings, publishes `offline` and closes. Idempotent. The metrics of the inputs that the `next`
   * configuration removes or changes become unavailable, so that nothing keeps acting on their last values.
   */
  stop(next?: ShimConfig): Promise<void>;
}

const DRAIN_TIMEOUT_MS = 2_000;
/** Limits the wait for a running sample: thermometers may take ten seconds, but shutdown has only four. */
const SAMPLE_TIMEOUT_MS = 1_000;

/**
 * Starts a shim: sensors, inputs and the socket feed the log, which is published to the broker. Rejects with DATA_LOCKED, DISK_FULL and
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
    parts?: readonly OpenPart[];
    /** Keeps the GPIO outputs' values after `stop`. */
    heldLines?: HeldLines | undefined;
    /** The file of a program to run instead of a deployed one. */
    app?: string | undefined;
  },
): Promise<Shim> {
  const { log: logger, clock = systemClock, random = systemRandom(), recentLog = () => [] } = deps;
  const fs = nodeSensorFs(config.sysfsRoot);
  // A shim that has run under such a name keeps it.
  if (config.siteKey !== undefined && !existsSync(join(config.dataDir, 'readings'))) assertUnreserved(config.device);
  const { tls, meta, osBootId } = await prepareUplink(config);
  const checkHardware = meta.inputs?.includes(HARDWARE_STATUS) ? undefined : await openHardwareCheck(config, fs);
  if (checkHardware !== undefined) meta.inputs = [...(meta.inputs ?? []), HARDWARE_STATUS];
  const parts: ShimPart[] = [];
  const uplink: Uplink = await openUplink(config, {
    clock,
    random,
    log: logger,
    tls,
    meta,
    osBootId,
    order: () => settings.current.backfill ?? config.buffer.backfill,
    isDiscoveryOn: () => config.discovery && !areSettingsLost && settings.current.discovery !== false,
    events: {
      up: (broker) => {
        logger.info({ broker }, 'connected');
        deps.onStatus?.(`Connected to ${broker}`);
        shadow.linkUp();
        updater?.linkUp();
        for (const part of parts) part.linkUp?.();
      },
      down: (error) => {
        logger.warn({ code: error.code, err: error.message }, 'connection lost; buffering readings on disk');
        deps.onStatus?.(`${error.code}: ${error.message}`);
        updater?.linkDown();
        for (const part of parts) part.linkDown?.();
      },
      refused: (error) => {
        const isDerived = error.code === 'AUTH_FAILED' && config.siteKey !== undefined;
        const hint = isDerived ? ` If a user is named ${config.device}, set "device" to another name.` : '';
        logger.warn({ code: error.code, err: error.message + hint }, 'no connection');
        deps.onStatus?.(`${error.code}: ${error.message}${hint}`);
      },
      heard(kind, payload) {
        if (kind === 'cmd') void calls.take(payload);
        else if (kind === '$secrets') app?.heardSecrets(payload);
        else shadow.heard(kind, payload);
      },
    },
  });
  const { recorder, timestamps, account, link } = uplink;
  let areSettingsLost = false;
  const settings = await openSettings(join(config.dataDir, 'settings.json'), (reason) => {
    areSettingsLost = true;
    logger.warn({ reason }, 'could not read the saved shadow settings; requesting them again');
  });
  const updatesDeps = {
    account,
    nodes: uplink.nodes,
    clock,
    log: logger,
    random: random.fork('updates'),
    restart: deps.restart,
    tls: config.brokers.every(isTlsUrl) ? tls : undefined,
    acknowledged: () => uplink.counts().acknowledged,
    onChange: () => shadow.report(),
  };
  const updater = await openShimUpdates(config, updatesDeps);
  const sampling = await Sampling.open(config, {
    fs,
    clock,
    log: logger,
    recorder,
    checkHardware,
    settings: () => settings.current,
  });
  const inputDeps: InputDeps = {
    clock,
    log: logger,
    names: sampling.names,
    latestMs: () => timestamps.latestMs(),
    record: (...given) => sampling.recordInput(...given),
  };
  const inputs =
    inputNames(config).length === 0
      ? undefined
      : await (await import('./inputs/index.ts')).openInputs(config, inputDeps);
  const host = {
    clock,
    log: logger,
    account,
    acknowledged: () => uplink.counts().acknowledged,
    report: () => shadow.report(),
    onStatus: (text: string) => deps.onStatus?.(text),
    restart: deps.restart,
  };
  for (const open of deps.parts ?? []) parts.push(await open(host));
  const shadow: ShadowClient = new ShadowClient({
    state: () => ({
      ...(settings.current as ShadowState),
      intervalMs: sampling.intervalMs,
      ...updater?.reported(),
      ...Object.assign({}, ...parts.map((part) => part.reported?.())),
    }),
    saved: () => Object.assign({}, settings.saved, ...parts.map((part) => part.saved?.())),
    apply: async (desired, delta) => {
      const { release } = delta;
      const beforeMs = sampling.intervalMs;
      const taken = [...(updater ? ['release'] : []), ...parts.flatMap((part) => part.settings ?? [])];
      const others = Object.fromEntries(Object.entries(desired).filter(([name]) => !taken.includes(name)));
      const isForUpdater = updater !== undefined && release !== undefined;
      const refused = await settings.apply(others);
      areSettingsLost = false;
      if (sampling.intervalMs !== beforeMs) sampling.start();
      if (isForUpdater) refused.push(...updater.desire(release));
      for (const part of parts) refused.push(...((await part.apply?.(desired, delta)) ?? []));
      return refused;
    },
    publish: (kind, payload, options) => link.publish(kind, payload, options),
    onFault: (error) => logger.warn({ code: codeOf(error), err: messageOf(error) }, 'could not apply the shadow'),
  });
  const calls: ShimCalls = await openShimCalls(config, {
    clock,
    log: logger,
    fs,
    meta,
    recentLog,
    outputs: inputs?.outputs,
    heldLines: deps.heldLines,
    nowMs: () => timestamps.nowMs(),
    read: async () => {
      await app?.read();
      return sampling.readNow();
    },
    answer: uplink.answer,
  });
  const app: AppPart | undefined =
    (updater ?? deps.app) === undefined
      ? undefined
      : await openApp(config, {
          ...inputDeps,
          file: deps.app,
          updates: updatesDeps,
          meta,
          uplink,
          calls,
          shadow,
          intervalMs: () => settings.current.intervalMs,
          otherSettings: parts.flatMap((part) => [...(part.settings ?? []), ...Object.keys(part.reported?.() ?? {})]),
        });
  if (app !== undefined) parts.push(app);

  const first = await sampling.readNow();
  const socket =
    config.socketPath === undefined
      ? undefined
      : await listenOnSocket({
          path: config.socketPath,
          isForGroup: config.socketGroup,
          accept: async (line) => {
            const readings = parseInput(line, timestamps.latestMs());
            await Promise.all(readings.map(({ values, tsMs }) => recorder.record(values, tsMs)));
          },
        });
  updater?.start();
  // A Pi that waits for approval has no login to try.
  uplink.start(config.enrolment === undefined);
  sampling.start();
  inputs?.start();
  for (const part of parts) part.start?.();

  let stopping: Promise<void> | undefined;
  const stop = async (next = config): Promise<void> => {
    const sampled = sampling.stop();
    await updater?.stop();
    await Promise.all(parts.map((part) => part.stop?.()));
    await shadow.stop();
    await calls.stop();
    await waitAtMost(clock, SAMPLE_TIMEOUT_MS, Promise.all([sampled, inputs?.stop()]));
    await waitAtMost(clock, SAMPLE_TIMEOUT_MS, sampling.endInputs(next));
    await socket?.close();
    await uplink.stop(DRAIN_TIMEOUT_MS);
  };
  return {
    sensors: Object.keys(first),
    counts: uplink.counts,
    isWell: () => sampling.isWell,
    stop: (next) => {
      stopping ??= stop(next);
      return stopping;
    },
  };
}
