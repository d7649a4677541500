import { z } from 'zod';
import type { MeshTime, TimeKind } from '../../../core/device/clock-sync/mesh-time/index.ts';

/** `time.devices` in a gateway's configuration. Time is served over MQTT even without it. */
export const deviceTimeSchema = z.strictObject({
  listen: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: z.int().min(0).max(65_535).describe('UDP port.'),
    })
    .optional()
    .describe('UDP listener. Default: time is served over MQTT only.'),
});

/** Converts monotonic time to mesh time. The kind is `none` while this gateway has no mesh time. */
export type MeshAt = (monotonicMs: number) => MeshTime & { kind: TimeKind };

export interface DeviceTimeCounts {
  answered: number;
  malformed: number;
  /** Datagrams whose authentication tag does not match the claimed device. */
  forged: number;
  /** Duplicate requests, which are not answered again. */
  replayed: number;
}

export function noDeviceTimeCounts(): DeviceTimeCounts {
  return { answered: 0, malformed: 0, forged: 0, replayed: 0 };
}
