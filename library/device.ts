import { hostname } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../core/base/errors/index.ts';
import { machineBoot } from '../core/base/files/index.ts';
import { systemRandom } from '../core/base/random/index.ts';
import { systemClock as clock, waitAtMost } from '../core/base/time/index.ts';
import { builtInMethods, CallLog, CallServer, method } from '../core/device/calls/index.ts';
import {
  type Settings as DefinedSettings,
  type DefinitionRun,
  declareInterval,
  defaultsOf,
  defineDevice,
  faultsOf,
  runDefinition,
  schemasLike,
  settingSchemasOf,
} from '../core/device/definition/index.ts';
import { fetchSecrets, SecretsClient, ShadowClient, savedSecrets } from '../core/device/link/index.ts';
import { openUplink, SettingsFile, type Uplink, type UplinkLog } from '../core/device/uplink/index.ts';
import type { DeviceMeta } from '../core/protocol/index.ts';
import { VERSION } from '../core/version.ts';
import { ConnectionState } from './connection.ts';
import { configOf } from './device-config.ts';
import { checkOptions, DEVICE_OPTIONS, invalid, RUN_OPTIONS } from './options.ts';
import { checkReading } from './reading.ts';
import type {
  Counts,
  Device,
  DeviceDefinition,
  DeviceOptions,
  DeviceSettings,
  MetricDefinitions,
  RunOptions,
  Settings,
} from './types.ts';

/** Exceeds the wait for time sync, so that a program that records one reading and closes gets it sent. */
const CLOSE_TIMEOUT_MS = 15_000;
/** How long `close` waits for running methods, one of which may be its caller. */
const METHODS_TIMEOUT_MS = 2_000;

/**
 * Runs a definition until `close`. It rejects as the other form does, or with DEVICE_CODE_FAILED if `start` throws. Later exceptions
 * of the device's code are `warning` events.
 */
export function connect<M extends MetricDefinitions, S extends object>(
  definition: DeviceDefinition<M, S>,
  options: NoInfer<RunOptions<S>>,
): Promise<Device<DeviceSettings<S>>>;
/**
 * Starts a device. If no broker is reachable, it resolves within five seconds all the same, and buffers readings until one is.
 * Rejects with CONFIG_INVALID, AUTH_FAILED, CERTIFICATE_INVALID, DATA_LOCKED or a DISK_ code.
 */
export function connect<S extends object = Record<never, never>>(options: DeviceOptions<S>): Promise<Device<S>>;
export async function connect(first: object, options: RunOptions<object> = {}): Promise<Device<object>> {
  if (typeof (first as Partial<DeviceDefinition> | undefined)?.start !== 'function') return open(first);
  const definition = defineDevice(first as DeviceDefinition);
  const faults = faultsOf(z.strictObject(settingSchemasOf(definition)).partial(), options.settings ?? {});
  if (faults !== undefined) throw invalid(`settings: ${faults}.`);
  return open({ ...options, settings: { ...defaultsOf(definition), ...options.settings } }, definition);
}

async function open(
  options: DeviceOptions<object> & Pick<RunOptions, 'isSimulated' | 'seed'>,
  definition?: DeviceDefinition,
): Promise<Device<object>> {
  const { brokers, tls } = checkOptions(options, definition ? RUN_OPTIONS : DEVICE_OPTIONS);
  const config = configOf(options, brokers);
  const { site, device: name, dataDir } = config;
  const state = new ConnectionState();
  const warn = (error: unknown): void => state.emit('warning', coded(error));
  const meta: DeviceMeta = {
    name,
    manufacturer: 'lattice-mesh',
    model: definition?.model ?? 'Node.js',
    software: VERSION,
    source: options.isSimulated ? 'simulated' : 'sensor',
  };
  const uplink: Uplink = await openUplink(config, {
    clock,
    random: systemRandom(),
    log: logTo(warn),
    tls,
    meta,
    osBootId: await machineBoot(),
    order: () => 'oldest-first',
    isDiscoveryOn: () => options.discovery !== false,
    events: {
      up(broker) {
        shadow.linkUp();
        secrets?.ask();
        state.online(broker);
      },
      down: (error) => state.offline(error),
      refused({ code, message, cause }) {
        // A broker answers alike for a wrong password and for another device's topics.
        const remedy = `Check the login, and that it belongs to the device ${name} of the site ${site}.`;
        state.offline(new LatticeError(code, message, { cause, ...(code === 'AUTH_FAILED' && { remedy }) }));
      },
      heard(kind, payload) {
        if (closing !== undefined) return;
        if (kind === 'cmd') void calls.take(payload);
        else if (kind === '$secrets') secrets?.heard(payload);
        else shadow.heard(kind, payload);
      },
    },
  }).catch((error: unknown) => Promise.reject(coded(error, 'DISK_FAILED')));
  const records = await CallLog.open(join(dataDir, 'calls'), clock).catch(async (error: unknown) => {
    await uplink.stop(0);
    throw coded(error, 'DISK_FAILED');
  });
  const defaults = options.settings ?? {};
  const settings = await SettingsFile.open<object>({
    path: join(dataDir, 'settings.json'),
    schemas: definition ? settingSchemasOf(definition) : schemasLike(defaults),
    defaults,
    accept: options.onSettings ?? ((all, changed) => running?.device.offerSettings(all as DefinedSettings, changed)),
    onDamaged: (reason) => warn(invalid(`The saved settings are ignored: ${reason}`)),
  });
  const identify = (): Record<string, unknown> => ({ ...meta, host: hostname() });
  const forSecrets = { device: name, login: uplink.account, clock, path: join(dataDir, 'program-secrets.json') };
  const onAnswer = (all: Record<string, string>): unknown => running?.device.applySecrets(all);
  const secrets =
    definition?.secrets && new SecretsClient({ ...forSecrets, link: uplink.link, onAnswer, onFault: warn });
  const link = { site, brokers: config.brokers, nodes: uplink.nodes, tls, random: systemRandom() };
  const first = secrets && ((await fetchSecrets({ ...forSecrets, ...link })) ?? (await savedSecrets(forSecrets.path)));
  const running: DefinitionRun | undefined =
    definition &&
    (await runDefinition(definition, options, {
      name,
      settings: () => settings.current as DefinedSettings,
      secrets: first,
      nowMs: () => uplink.timestamps.nowMs(),
      record: async (values) => void (await uplink.recorder.record(values)),
      identify,
      warn,
    }).catch(async (error: unknown) => {
      await uplink.stop(0).finally(() => records.close());
      throw error;
    }));
  Object.assign(meta, running?.device.description);
  const applySettings = (): void => {
    running?.applySettings();
    if (running) declareInterval(meta, (settings.current as DefinedSettings).intervalMs, uplink.link);
  };
  applySettings();
  const shadow = new ShadowClient({
    state: () => settings.current as Settings,
    saved: () => settings.saved,
    apply: (desired) => settings.apply(desired).finally(applySettings),
    publish: (...message) => uplink.link.publish(...message),
    onFault: warn,
  });
  const methods = running?.methods ?? builtInMethods({ identify });
  for (const [key, run] of Object.entries(options.methods ?? {}))
    methods[key] = method(z.record(z.string(), z.unknown()), run, { hasEffect: true });
  const calls = new CallServer({
    methods,
    records,
    clock,
    nowMs: () => uplink.timestamps.nowMs(),
    answer: uplink.answer,
  });

  let lastWrite: Promise<unknown> = Promise.resolve();
  let closing: Promise<Counts> | undefined;
  const counts = (): Counts => ({ ...uplink.counts(), buffered: uplink.buffered });
  const stop = async (timeoutMs: number): Promise<Counts> => {
    await waitAtMost(clock, METHODS_TIMEOUT_MS, Promise.all([shadow.stop(), calls.stop(), secrets?.stop()]));
    await running?.stop();
    await lastWrite;
    await uplink.stop(timeoutMs).finally(() => records.close());
    state.isOnline = false;
    return counts();
  };
  const device = {
    site,
    name,
    dataDir,
    get settings() {
      return settings.current;
    },
    counts,
    async record(given: unknown, time?: unknown): Promise<void> {
      if (closing !== undefined)
        throw new LatticeError('USAGE', `${name} is closed.`, { remedy: 'Call connect() again.' });
      // The latest valid time is the site's present time (`latestMs`) or this machine's, whichever is later. A fast local clock is
      // harmless, since the recorder corrects for its offset.
      const { values, tsMs } = checkReading(given, time, Math.max(uplink.timestamps.latestMs(), clock.wallMs()));
      const written = uplink.recorder.record(values, tsMs);
      lastWrite = written.catch(() => {});
      await written;
    },
    close({ timeoutMs = CLOSE_TIMEOUT_MS } = {}): Promise<Counts> {
      closing ??= stop(timeoutMs);
      return closing;
    },
  };
  const { last } = uplink.nodes;
  state.isCaProven = last !== undefined && tls?.ca !== undefined;
  uplink.start();
  running?.start();
  return state.first(device, (brokers.length + (last?.list.length ?? 0)) * uplink.account.passwords.length);
}

function coded(error: unknown, otherwise: ErrorCode = 'INTERNAL'): LatticeError {
  if (error instanceof LatticeError) return error;
  return new LatticeError(codeOf(error) === 'INTERNAL' ? otherwise : codeOf(error), messageOf(error), { cause: error });
}

/** Makes warnings of the errors that the shim would log. */
function logTo(warn: (error: unknown) => void): UplinkLog {
  const error = ({ code = 'DISK_FAILED', ...cause }: { code?: ErrorCode }, message: string): void =>
    warn(new LatticeError(code, message, { cause }));
  return { info() {}, warn() {}, error };
}
