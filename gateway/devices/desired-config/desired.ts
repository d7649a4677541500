import { z } from 'zod';
import { LatticeError } from '../../../core/errors/index.ts';
import { isMeshName, isSame, mergePatch } from '../../../core/protocol/index.ts';
import type { KeyValue } from '../../cluster/coordination/index.ts';

const settingsSchema = z.record(z.string(), z.json());
export type Settings = z.infer<typeof settingsSchema>;

/** The settings that a device is to get, beside those that it has: objects are merged, null takes away (see mergePatch). */
export interface DeviceChange {
  site: string;
  device: string;
  settings: Settings;
}

/** How a device is to be. */
export const desiredSchema = z.object({
  /** 1 for the first, one more with each change. */
  version: z.int().positive(),
  settings: settingsSchema,
  /** Of each setting, the version that changed it last, and when, in ms since 1970. */
  changed: z.record(z.string(), z.object({ version: z.int().positive(), atMs: z.number() })).default({}),
});
export type Desired = z.infer<typeof desiredSchema>;

/** Word of the ledger for a change of desired states that was made. */
export const SET_DESIRED = 'fleet.desired.set';
/** For one over several sites, before it is tried. Where it was made, SET_DESIRED follows in the ledger of each site. */
export const ASK_DESIRED = 'fleet.desired.ask';

/** Undefined when there is none, or none that this version can read. */
export function desiredIn(found: KeyValue | undefined): Desired | undefined {
  if (found === undefined) return undefined;
  try {
    return desiredOf(JSON.parse(found.value));
  } catch {
    return undefined;
  }
}

export function desiredOf(value: unknown): Desired | undefined {
  return desiredSchema.safeParse(value).data;
}

/** Of all that is desired of a device; the shared state tells it to everybody as one value. */
const DESIRED_BYTES_MAX = 32 * 1024;

/**
 * What follows on a desired state; itself when the settings change nothing. With `isWhole` an object takes the place of another.
 * Throws COORDINATION_REJECTED when it becomes too large.
 */
export function succession(
  desired: Desired | undefined,
  settings: Settings,
  { nowMs, isWhole = false }: { nowMs: number; isWhole?: boolean | undefined },
): Desired | undefined {
  const before = desired?.settings ?? {};
  const kept = isWhole ? Object.entries(before).filter(([name]) => !Object.hasOwn(settings, name)) : undefined;
  const merged = mergePatch(kept === undefined ? before : Object.fromEntries(kept), settings);
  const names = Object.keys(settings).filter((name) => !isSame(before[name], merged[name]));
  if (names.length === 0) return desired;
  const version = (desired?.version ?? 0) + 1;
  const changed = { ...desired?.changed };
  for (const name of names) changed[name] = { version, atMs: Math.round(nowMs) };
  for (const name of Object.keys(changed)) if (!Object.hasOwn(merged, name)) delete changed[name];
  const next = { version, settings: merged, changed };
  if (Buffer.byteLength(JSON.stringify(next)) <= DESIRED_BYTES_MAX) return next;
  throw new LatticeError(
    'COORDINATION_REJECTED',
    `The desired configuration of the device would exceed ${DESIRED_BYTES_MAX} bytes.`,
  );
}

/** Throws COORDINATION_REJECTED when one is no name, or named twice. */
export function checkDevices(devices: readonly string[]): void {
  const wrong = devices.find((device, at) => !isMeshName(device) || devices.indexOf(device) !== at);
  if (wrong === undefined) return;
  const why = isMeshName(wrong) ? 'is named twice' : 'is not a valid device name';
  throw new LatticeError('COORDINATION_REJECTED', `"${wrong}" ${why}.`);
}
