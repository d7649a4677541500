import type { FastifyInstance } from 'fastify';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { CHANGE_DEVICES_MAX, SHADOWS } from '../../core/operations/desired-state.ts';
import { parseShadowRequest } from '../../core/protocol/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { Fleet, ShadowsApi } from './desired-state.ts';
import { router } from './router.ts';
import { assertReadsCalibration, withWarning } from './shadow-calibration.ts';

/** A batch's audit entry, of at most 64 KiB, has the name and the settings of each device. */
const SETTINGS_BYTES_MAX = 48 * 1_024;

export interface MatchingApi {
  fleet: Fleet;
  shadows: ShadowsApi;
  device: (site: string, device: string) => DeviceEntry | undefined;
  matching: (where: string[]) => Promise<{ site: string; devices: string[] }>;
}

/** Reads or changes the shadows that a selector matches. A change takes a transaction for each batch. Repeating a request is harmless. */
export function matchingShadowsRoute(
  app: FastifyInstance,
  { fleet, shadows, matching, device: entryOf }: MatchingApi,
): void {
  router(app)(SHADOWS.listMatching, async ({ query: { where = [] } }) => {
    const { site, devices } = await matching(where);
    return devices.map((device) => {
      const found = shadows.get(site, device);
      return { device, shadow: found ? withWarning(found, device, entryOf(site, device)) : null };
    });
  });
  router(app)(SHADOWS.updateMatching, async ({ body: { where, state, dryRun }, user }) => {
    parseShadowRequest({ state });
    const { site, devices } = await matching(where);
    if (devices.length === 0) throw new LatticeError('USAGE', `No device matches ${where.join(' ')}.`);
    for (const device of devices)
      assertReadsCalibration(entryOf(site, device), state.desired, shadows.get(site, device)?.state.reported);
    const fitting = Math.floor(SETTINGS_BYTES_MAX / Buffer.byteLength(JSON.stringify(state.desired)));
    const size = Math.min(CHANGE_DEVICES_MAX, fitting);
    for (let at = 0; !dryRun && at < devices.length; at += size) {
      const batch = devices.slice(at, at + size).map((device) => ({ site, device, settings: state.desired }));
      await fleet.rollOut(batch, user).catch((cause: unknown) => {
        const reason = `Stopped after ${at} of ${devices.length} devices, at ${devices[at]}. ${messageOf(cause)}`;
        throw new LatticeError(codeOf(cause), reason, { cause });
      });
    }
    return { site, devices };
  });
}
