import type { TimeServer } from '../clock-sync/mesh-clock/index.ts';

/** The part of a device's configuration that its uplink needs; firmware-shim/config.ts describes each key. */
export interface UplinkConfig {
  site: string;
  device: string;
  brokers: readonly string[];
  username?: string | undefined;
  password?: string | undefined;
  siteKey?: string | undefined;
  updates?: { keys: readonly string[] } | undefined;
  dataDir: string;
  buffer: { bytesMax: number; wear: 'normal' | 'low' };
  time: { mode: 'mqtt' | 'udp' | 'system'; servers: readonly TimeServer[]; waitMsMax: number };
  windowMax: number;
}

export type UplinkLog = Record<'info' | 'warn' | 'error', (fields: object, message: string) => void>;
