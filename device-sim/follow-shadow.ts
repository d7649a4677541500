import { type Link, ShadowClient } from '../core/device/link/index.ts';
import { LatticeError, messageOf } from '../core/errors/index.ts';
import type { SimDevice } from './sim-device.ts';
import type { SimUpdates } from './updates/index.ts';

const INTERVAL_MS = { min: 10, max: 86_400_000 } as const;

/** Applies a simulated device's shadow: its reporting interval and, if updates are enabled, its release. */
export function followShadow(
  device: Pick<SimDevice, 'intervalMs' | 'setInterval'>,
  link: Pick<Link, 'publish'>,
  onProblem: (error: LatticeError) => void,
  updates?: Pick<SimUpdates, 'reported' | 'desire'>,
): ShadowClient {
  const ownMs = device.intervalMs;
  return new ShadowClient({
    state: () => ({ intervalMs: device.intervalMs, ...updates?.reported() }),
    saved: () => ({ intervalMs: device.intervalMs }),
    apply: ({ intervalMs = ownMs, ...others }, { release }) => {
      const unknown = Object.keys(others).filter((setting) => updates === undefined || setting !== 'release');
      const refused = unknown.map((setting) => ({ setting, reason: 'Unknown setting.' }));
      if (release !== undefined) refused.push(...(updates?.desire(release) ?? []));
      if (intervalMs === device.intervalMs) return refused;
      const { min, max } = INTERVAL_MS;
      if (typeof intervalMs !== 'number' || (intervalMs !== ownMs && (intervalMs < min || intervalMs > max))) {
        return [...refused, { setting: 'intervalMs', reason: `Must be a number from ${min} to ${max}.` }];
      }
      device.setInterval(intervalMs);
      return refused;
    },
    publish: (kind, payload, options) => link.publish(kind, payload, options),
    onFault: (error) => onProblem(new LatticeError('SHADOW_INVALID', messageOf(error), { cause: error })),
  });
}
