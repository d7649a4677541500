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
  return new ShadowClient({
    state: () => ({ intervalMs: device.intervalMs, ...updates?.reported() }),
    apply: ({ intervalMs, ...others }) => {
      const { release, ...unknown } = updates === undefined ? { ...others, release: undefined } : others;
      const refused = Object.keys(unknown).map((setting) => ({ setting, reason: 'Unknown setting.' }));
      if (release !== undefined) refused.push(...(updates?.desire(release) ?? []));
      if (intervalMs === undefined) return refused;
      const { min, max } = INTERVAL_MS;
      if (typeof intervalMs !== 'number' || !(intervalMs >= min && intervalMs <= max)) {
        return [...refused, { setting: 'intervalMs', reason: `Must be a number from ${min} to ${max}.` }];
      }
      device.setInterval(intervalMs);
      return refused;
    },
    publish: (kind, payload, options) => link.publish(kind, payload, options),
    onFault: (error) => onProblem(new LatticeError('SHADOW_INVALID', messageOf(error), { cause: error })),
  });
}
