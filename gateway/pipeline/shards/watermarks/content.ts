import { z } from 'zod';
import { tryParseJson } from '../../../../core/bytes/index.ts';
import { type DeviceFates, deviceFatesSchema } from '../../accounting/index.ts';

/** Of one watermark. A shard of more devices than fit goes without; its stand-by then keeps all that its log has room for. */
export const WATERMARK_BYTES_MAX = 4 * 1024 * 1024;

const watermarkSchema = z.object({
  v: z.literal(1),
  /** All that came before, ms by the wall time of the mesh, is stored. */
  settledMs: z.number().min(0),
  devices: z.array(deviceFatesSchema),
});

export interface Watermark {
  settledMs: number;
  /** What has become of the devices' numbers. */
  devices: DeviceFates[];
}

/** Undefined when it is too large. */
export function encodeWatermark({ settledMs, devices }: Watermark): Uint8Array | undefined {
  const bytes = Buffer.from(JSON.stringify({ v: 1, settledMs, devices }));
  return bytes.length > WATERMARK_BYTES_MAX ? undefined : bytes;
}

/** Undefined for what is none of this version: nothing of it is believed then. */
export function decodeWatermark(bytes: Uint8Array): Watermark | undefined {
  if (bytes.length > WATERMARK_BYTES_MAX) return undefined;
  return tryParseJson(bytes, watermarkSchema);
}
