import { z } from 'zod';
import type { MeshTime, TimeKind } from '../../../core/clock-sync/mesh-time/index.ts';

/** `time.devices` of a gateway's configuration. Over MQTT devices are answered without it. */
export const deviceTimeSchema = z.strictObject({
  listen: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: z.int().min(0).max(65_535).describe('UDP port.'),
    })
    .optional()
    .describe('UDP listener. Default: time is served over MQTT only.'),
});

/** Mesh time at a moment of the machine's monotonic clock; of kind `none` while this gateway has none. */
export type MeshAt = (monotonicMs: number) => MeshTime & { kind: TimeKind };

export interface DeviceTimeCounts {
  answered: number;
  /** What was no question, by its form or its fields. */
  malformed: number;
  /** Datagrams whose tag does not fit the name that they claim. */
  forged: number;
  /** Questions that came a second time; they are not answered again. */
  replayed: number;
}

export function noDeviceTimeCounts(): DeviceTimeCounts {
  return { answered: 0, malformed: 0, forged: 0, replayed: 0 };
}
