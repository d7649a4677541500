import type { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { desiredSchema } from '../../../core/operations/desired-state.ts';
import { isMeshName, isSame, mergePatch } from '../../../core/protocol/index.ts';
import type { KeyValue } from '../../cluster/coordination/index.ts';

export type Desired = z.infer<typeof desiredSchema>;
export type Settings = Desired['settings'];

/** `settings` is a merge patch: objects are merged, and null deletes. */
export interface DeviceChange {
  site: string;
  device: string;
  settings: Settings;
}

/** Audit event for a committed change of desired state. */
export const SET_DESIRED = 'fleet.desired.set';
/** Audit event written before a multi-site change. On commit, SET_DESIRED follows in each site's audit log. */
export const ASK_DESIRED = 'fleet.desired.ask';

/** Undefined if the record is missing or unreadable by this version. */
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

/** Limit on a device's whole desired state, which is replicated as one value. */
const DESIRED_BYTES_MAX = 32 * 1024;

/**
 * Applies a patch; returns `desired` itself if nothing changes. With `isWhole`, objects are replaced instead of merged. Throws
 * COORDINATION_REJECTED if the result is too large.
 */
export function nextDesired(
  desired: Desired | undefined,
  settings: Settings,
  { nowMs, isWhole = false }: { nowMs: number; isWhole?: boolean | undefined },
): Desired | undefined {
  const before = desired?.settings ?? {};
  const kept = isWhole ? Object.entries(before).filter(([name]) => !Object.hasOwn(settings, name)) : undefined;
  const merged = mergePatch(kept === undefined ? before : Object.fromEntries(kept), settings);
  const names = Object.keys(settings).filter((name) => !isSame(before[name], merged[name]));
  // Returns early if nothing changes, unless a setting is deleted from a device that has no desired state yet. That deletion must reach the
  // device, which may still have the setting from a site that it belonged to before.
  if (names.length === 0 && (desired !== undefined || Object.keys(settings).length === 0)) return desired;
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

/** Throws COORDINATION_REJECTED for an invalid or repeated name. */
export function checkDevices(devices: readonly string[]): void {
  const wrong = devices.find((device, at) => !isMeshName(device) || devices.indexOf(device) !== at);
  if (wrong === undefined) return;
  const why = isMeshName(wrong) ? 'is named twice' : 'is not a valid device name';
  throw new LatticeError('COORDINATION_REJECTED', `"${wrong}" ${why}.`);
}
