import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import type { UplinkConfig } from '../core/device/uplink/index.ts';
import { DEVICE_OPTIONS, invalid } from './options.ts';
import type { DeviceOptions } from './types.ts';

const BUFFER_BYTES_MAX = 64 * 1024 * 1024;
const TIME_WAIT_MS = 10_000;

export function configOf(options: Omit<DeviceOptions, 'settings' | 'onSettings'>, brokers: string[]): UplinkConfig {
  const { username, password, topic = '', bufferBytesMax = BUFFER_BYTES_MAX } = options;
  const [, , topicSite, topicDevice] = topic.split('/');
  const { site = topicSite, device = topicDevice ?? username } = options;
  if (site === undefined || !DEVICE_OPTIONS.device.safeParse(device).success || device === undefined)
    throw invalid('topic: is required, such as mesh/v1/home/greenhouse/state, or else site and device.');
  // systemd sets STATE_DIRECTORY for a service with StateDirectory=, which may have no home folder.
  const { STATE_DIRECTORY, XDG_STATE_HOME } = process.env;
  const stateDir = (): string => STATE_DIRECTORY?.split(':')[0] || XDG_STATE_HOME || join(homedir(), '.local/state');
  return {
    site,
    device,
    brokers,
    username,
    password,
    dataDir: resolve(options.dataDir ?? join(stateDir(), 'lattice/devices', `${device}@${site}`)),
    buffer: { bytesMax: bufferBytesMax, wear: 'normal' },
    time: { mode: options.time === 'system' ? 'system' : 'mqtt', servers: [], waitMsMax: TIME_WAIT_MS },
    windowMax: 64,
  };
}
