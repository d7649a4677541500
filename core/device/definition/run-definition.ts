import { seededRandom, systemRandom } from '../../base/random/index.ts';
import { systemClock as clock, DAY_MS, HOUR_MS, MINUTE_MS, waitAtMost } from '../../base/time/index.ts';
import type { Values } from '../../protocol/index.ts';
import type { Method } from '../calls/index.ts';
import type { Secrets } from '../link/index.ts';
import { RunningDevice } from './running-device.ts';
import { Sampler } from './sampler.ts';
import type { Settings } from './settings.ts';
import type { DeviceDefinition } from './types.d.ts';

/** How long `close` waits for a reading, and then for the device's own `stop`. */
const STOP_TIMEOUT_MS = 5_000;

/** The connection that a definition runs on. */
interface Connected {
  name: string;
  settings: () => Settings;
  secrets?: Secrets | undefined;
  /** Mesh time, once it is known. */
  nowMs: () => number | undefined;
  record: (values: Values) => Promise<void>;
  identify: () => Record<string, unknown>;
  warn: (error: unknown) => void;
  /** Gets the exception of a reading that was skipped. Default: `warn`. */
  onSkipped?: (error: unknown) => void;
}

export interface DefinitionRun {
  device: RunningDevice;
  methods: Record<string, Method>;
  start(): void;
  /** Call when the saved settings may have changed. */
  applySettings(): void;
  stop(): Promise<void>;
}

/** Starts a definition in real time. Rejects with DEVICE_CODE_FAILED. */
export async function runDefinition(
  definition: DeviceDefinition,
  {
    isSimulated = false,
    seed,
    file,
  }: { isSimulated?: boolean | undefined; seed?: number | string | undefined; file?: string },
  { name, settings, secrets, nowMs, record, identify, warn, onSkipped = warn }: Connected,
): Promise<DefinitionRun> {
  let { intervalMs } = settings();
  const sample = async (): Promise<Values> => {
    const values = await device.read();
    if (Object.keys(values).length > 0) await record(values);
    return values;
  };
  const sampler = new Sampler({
    name,
    clock,
    intervalMs: () => intervalMs,
    sample,
    onFailure: onSkipped,
    onStuck: warn,
  });
  const device = await RunningDevice.start(definition, {
    name,
    isSimulated,
    file,
    clock: {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => nowMs() ?? clock.wallMs(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    },
    // biome-ignore lint/style/noRestrictedGlobals: looks up the time zone, and reads no clock
    hourAt: (wallMs) => ((wallMs - new Date(wallMs).getTimezoneOffset() * MINUTE_MS) % DAY_MS) / HOUR_MS,
    random: seed === undefined ? systemRandom() : seededRandom(seed).fork(name),
    settings: settings(),
    secrets,
    report: () => sampler.request(),
    emit: (values) => void record(values).catch(warn),
    onFailure: warn,
  });
  let isStopping = false;
  return {
    device,
    methods: device.methods({ identify, read: () => sampler.read() }),
    start: () => sampler.start(),
    applySettings() {
      device.applySettings(settings());
      if (isStopping || settings().intervalMs === intervalMs) return;
      ({ intervalMs } = settings());
      sampler.start();
    },
    async stop() {
      isStopping = true;
      // A last reading reports the switches as off, since the site would otherwise show their last state.
      const report = async (): Promise<void> => {
        const [, wasOn] = await Promise.all([sampler.stop(), device.turnOff()]);
        if (wasOn) await sampler.read();
      };
      await waitAtMost(clock, STOP_TIMEOUT_MS, report().catch(warn));
      await waitAtMost(clock, STOP_TIMEOUT_MS, device.stop());
    },
  };
}
