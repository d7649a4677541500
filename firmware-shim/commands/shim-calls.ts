import { execFile } from 'node:child_process';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Logger } from 'pino';
import { z } from 'zod';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { stateFile } from '../../core/base/files/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { builtInMethods, CallLog, CallServer, type Method, type Timing } from '../../core/device/calls/index.ts';
import type { DeviceMeta, DeviceReply, Values } from '../../core/protocol/index.ts';
import type { ShimConfig } from '../config.ts';
import { GpioOutputs, type HeldLines, type Output } from '../gpio/index.ts';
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
  heldLines?: HeldLines | undefined;
  answer: (reply: DeviceReply) => Promise<void>;
}

/** What the user's program adds. */
export interface AppCalls {
  methods: Record<string, Method>;
  switches: ReadonlyMap<string, (isOn: boolean, timing: Timing) => Promise<void>>;
}

export interface ShimCalls {
  /** The names of the shim's own outputs. */
  readonly outputs: string[];
  /** Replaces the calls of the user's program. */
  offer(app: AppCalls): void;
  take(payload: Uint8Array): void;
  stop(): Promise<void>;
}

/** Serves the device methods that operators can call. Rejects with DATA_LOCKED, DISK_FULL or DISK_FAILED. */
export async function openShimCalls(config: ShimConfig, deps: ShimCallsDeps): Promise<ShimCalls> {
  const { clock, log, fs, meta, nowMs, read, recentLog, answer } = deps;
  const { rebootCommand, gpio, dataDir } = config;
  const records = await CallLog.open(join(dataDir, 'calls'), clock);
  const leases = stateFile(join(dataDir, 'leases.json'), z.array(z.string()), { log });
  const outputs = new GpioOutputs({
    lines: gpio.outputs,
    others: deps.outputs,
    held: deps.heldLines,
    leases,
    clock,
    log,
  });
  await outputs.start();
  const own = [...Object.keys(gpio.outputs), ...(deps.outputs?.keys() ?? [])];
  const machine = {
    identify: async () => ({ ...meta, host: hostname(), ...(await boardOf(fs)) }),
    read,
    logs: recentLog,
    ...(rebootCommand === undefined ? {} : { reboot: () => reboot(rebootCommand, log) }),
  };
  const options = { methods: {}, records, clock, nowMs, answer };
  const offer = ({ methods, switches }: AppCalls): void => {
    const names = [...own, ...switches.keys()];
    const setGpio = async (name: string, isOn: boolean, timing: Timing): Promise<void> => {
      if (!names.includes(name))
        throw new LatticeError(
          'DEVICE_ARGUMENTS_INVALID',
          `Unknown output "${name}"; configured outputs: ${names.join(', ')}.`,
        );
      await (switches.get(name)?.(isOn, timing) ?? outputs.set(name, isOn, timing));
    };
    options.methods = Object.assign(builtInMethods({ ...machine, ...(names.length > 0 && { setGpio }) }), methods);
  };
  offer({ methods: {}, switches: new Map() });
  const callServer = new CallServer(options);
  return {
    outputs: own,
    offer,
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
