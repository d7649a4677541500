import { execFile } from 'node:child_process';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Logger } from 'pino';
import { builtInMethods, CallLog, CallServer } from '../../core/device/calls/index.ts';
import { messageOf } from '../../core/errors/index.ts';
import type { DeviceMeta, DeviceReply, Values } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import type { ShimConfig } from '../config.ts';
import { GpioOutputs, type Output } from '../gpio/index.ts';
import type { SensorFs } from '../sensor-fs.ts';

export interface ShimCallsDeps {
  clock: Clock;
  log: Logger;
  fs: SensorFs;
  meta: DeviceMeta;
  nowMs: () => number | undefined;
  /** Reads the sensors, and also publishes the values. */
  read: () => Promise<Values>;
  recentLog: (linesMax: number) => readonly string[];
  /** Outputs besides the GPIO lines. */
  outputs: ReadonlyMap<string, Output> | undefined;
  answer: (reply: DeviceReply) => Promise<void>;
}

export interface ShimCalls {
  take(payload: Uint8Array): void;
  stop(): Promise<void>;
}

/** Serves the device methods that operators can call. Rejects with DATA_LOCKED, DISK_FULL or DISK_FAILED. */
export async function openShimCalls(config: ShimConfig, deps: ShimCallsDeps): Promise<ShimCalls> {
  const { clock, log, fs, meta, nowMs, read, recentLog, answer } = deps;
  const { rebootCommand, gpio, dataDir } = config;
  const records = await CallLog.open(join(dataDir, 'calls'), clock);
  const outputs = new GpioOutputs({ lines: gpio.outputs, others: deps.outputs, clock });
  const methods = builtInMethods({
    identify: async () => ({ ...meta, host: hostname(), ...(await boardOf(fs)) }),
    read,
    logs: recentLog,
    ...(Object.keys(gpio.outputs).length === 0 && !deps.outputs?.size
      ? {}
      : { setGpio: (output, value, pulseMs) => outputs.set(output, value, pulseMs) }),
    ...(rebootCommand === undefined ? {} : { reboot: () => reboot(rebootCommand, log) }),
  });
  const callServer = new CallServer({ methods, records, clock, nowMs, answer });
  return {
    take: (payload) => void callServer.take(payload),
    async stop() {
      await outputs.stop();
      await callServer.stop();
      await records.close();
    },
  };
}

async function reboot([program = '', ...rest]: readonly string[], log: Logger): Promise<void> {
  log.warn('reboot requested by an operator');
  try {
    await promisify(execFile)(program, rest);
  } catch (error) {
    log.error({ err: messageOf(error) }, 'reboot failed');
  }
}

/** The board's model and serial number, from the device tree. Documentation/devicetree/usage-model.rst. */
async function boardOf(fs: SensorFs): Promise<{ board?: string; serial?: string }> {
  const textOf = async (name: string): Promise<string | undefined> =>
    (await fs.read(`proc/device-tree/${name}`))?.replaceAll('\0', '');
  const [board, serial] = await Promise.all([textOf('model'), textOf('serial-number')]);
  return { ...(board ? { board } : {}), ...(serial ? { serial } : {}) };
}
