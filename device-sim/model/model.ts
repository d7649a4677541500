import { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { loadDefinition } from '../../core/device/apps/index.ts';
import {
  DeclaredMetrics,
  type DeviceDefinition,
  declaredInterval,
  defaultsOf,
  failureOf,
  faultsOf,
  RunningDevice,
  type Settings,
  settingSchemasOf,
} from '../../core/device/definition/index.ts';
import type { Secrets } from '../../core/device/link/index.ts';
import { SettingsFile } from '../../core/device/uplink/index.ts';
import type { DeviceMeta, Values } from '../../core/protocol/index.ts';
import { Agenda } from '../agenda.ts';
import { boardOf, type Dialect, type Firmware, imitatedFirmware } from '../firmware/index.ts';

const STUCK_AFTER_MS = 10_000;
const STUCK = `has not returned for ${STUCK_AFTER_MS / 1_000} s. Simulated time stands still until it does, so it cannot wait for clock.after()`;

/** A definition, with the settings of one fleet. */
export interface Model {
  definition: DeviceDefinition;
  file?: string | undefined;
  defaults: Settings;
  schemas: Record<string, z.ZodType>;
  dialect: Dialect | undefined;
  hasSent?: boolean;
}

/** One simulated device of a model. */
export interface ModelDevice {
  running: RunningDevice;
  /** Like the device's own, but fails if that never returns. */
  read(): Values | Promise<Values>;
  agenda: Agenda;
  settings: SettingsFile<Settings>;
  hasSecrets: boolean;
  /** Undefined for Lattice's own format. */
  firmware: Firmware | undefined;
}

export interface ModelHost {
  /** The Unix time at which the simulation begins. */
  startWallMs: number;
  hourAt: (elapsedMs: number) => number;
  /** Receives the exceptions of timers and message handlers. */
  onFailure: (error: LatticeError) => void;
  /** Asks the site for a device's secrets. Default: it has none. */
  secretsOf?: ((device: string) => Promise<Secrets | undefined>) | undefined;
  /** Receives the first reading of each fleet that imitates its own firmware. */
  onImitation?: ((first: ImitatedMessage) => void) | undefined;
}

export interface ImitatedMessage {
  device: string;
  topic: string;
  payloadBase64: string;
}

/** Throws SCENARIO_INVALID if the settings are not the definition's. */
export function modelOf(
  definition: DeviceDefinition,
  { file, settings = {}, dialect }: Pick<Model, 'file' | 'dialect'> & { settings?: object },
): Model {
  const schemas = settingSchemasOf(definition);
  const faults = faultsOf(z.strictObject(schemas).partial(), settings);
  if (faults !== undefined) throw new LatticeError('SCENARIO_INVALID', `The settings for ${file}: ${faults}.`);
  return { definition, file, schemas, dialect, defaults: { ...defaultsOf(definition), ...settings } };
}

/** The units, kinds and interval of a fleet, for a `meta` message. Empty if its module does not load, which planning reports. */
export async function declaredBy({
  file,
  settings,
  intervalMs,
}: {
  file: string;
  settings?: object | undefined;
  intervalMs?: number | undefined;
}): Promise<Partial<DeviceMeta>> {
  const definition = await loadDefinition(file).catch(() => undefined);
  if (definition === undefined) return {};
  const reportIntervalMs = declaredInterval(intervalMs ?? { ...defaultsOf(definition), ...settings }.intervalMs);
  return { metrics: new DeclaredMetrics(definition.metrics).description, reportIntervalMs };
}

/** Rejects with DEVICE_CODE_FAILED. A fleet's dialect replaces the definition's own imitation. */
export async function startModel(
  model: Model,
  name: string,
  random: Random,
  { startWallMs, hourAt, onFailure, onImitation }: ModelHost,
  secrets?: Secrets,
): Promise<ModelDevice> {
  const { definition, file, defaults, schemas, dialect } = model;
  const agenda = new Agenda(startWallMs);
  const report = (): void => agenda.report();
  const starting = RunningDevice.start(definition, {
    name,
    file,
    isSimulated: true,
    clock: agenda,
    hourAt: (wallMs) => hourAt(wallMs - startWallMs),
    random,
    settings: defaults,
    secrets,
    report,
    onFailure,
  });
  const inTime = <T>(work: Promise<T>, what: string): Promise<T> =>
    new Promise((resolve, reject) => {
      const timer = systemClock.setTimer(STUCK_AFTER_MS, () => reject(failureOf(`${what} ${STUCK}`, name, file)));
      work.then(resolve, reject).finally(() => timer.cancel());
    });
  const running = await inTime(starting, 'start()');
  const read = (): Values | Promise<Values> => {
    const values = running.read();
    return values instanceof Promise ? inTime(values, 'read()') : values;
  };
  const accept = (all: Settings, changed: string): Promise<void> => running.offerSettings(all, changed);
  const settings = SettingsFile.inMemory({ schemas, defaults, accept });
  const { imitation } = running;
  const onEncoded = (topic: string, payload: string | Uint8Array): void => {
    if (!model.hasSent) onImitation?.({ device: name, topic, payloadBase64: Buffer.from(payload).toString('base64') });
    model.hasSent = true;
  };
  const firmware =
    dialect?.firmware(name, boardOf(running, { clock: agenda, report, onFailure })) ??
    (imitation && imitatedFirmware(imitation, running, onEncoded));
  return { running, read, agenda, settings, firmware, hasSecrets: definition.secrets !== undefined };
}
