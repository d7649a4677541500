import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import { declareInterval } from '../core/device/definition/interval.ts';
import { type Link, type Refusal, ShadowClient } from '../core/device/link/index.ts';
import type { DeviceMeta, ShadowState } from '../core/protocol/index.ts';
import type { ModelDevice } from './model/index.ts';
import type { SimDevice } from './sim-device.ts';
import type { SimUpdates } from './updates/index.ts';

const INTERVAL_MS = { min: 10, max: 86_400_000 } as const;

type Paced = Pick<SimDevice, 'intervalMs' | 'setInterval'>;
type Described = ModelDevice & { meta: DeviceMeta };

interface Settings {
  current(): ShadowState;
  saved(): ShadowState;
  apply(desired: ShadowState): Refusal[] | Promise<Refusal[]>;
}

/** Applies a simulated device's shadow: its settings and, if updates are enabled, its release. */
export function followShadow(
  device: Paced,
  link: Pick<Link, 'publish'>,
  onProblem: (error: LatticeError) => void,
  updates?: Pick<SimUpdates, 'reported' | 'desire'>,
  model?: Described,
): ShadowClient {
  const settings = model === undefined ? intervalOf(device) : settingsOf(model, device, link);
  return new ShadowClient({
    state: () => ({ ...settings.current(), ...updates?.reported() }),
    saved: settings.saved,
    apply: async (desired, { release }) => {
      const { release: _, ...others } = desired;
      const refused = await settings.apply(updates === undefined ? desired : others);
      return release === undefined ? refused : [...refused, ...(updates?.desire(release) ?? [])];
    },
    publish: (kind, payload, options) => link.publish(kind, payload, options),
    onFault: (error) => onProblem(new LatticeError('SHADOW_INVALID', messageOf(error), { cause: error })),
  });
}

/** The only setting of a generated or replayed device. */
function intervalOf(device: Paced): Settings {
  const ownMs = device.intervalMs;
  const current = (): ShadowState => ({ intervalMs: device.intervalMs });
  const apply = ({ intervalMs = ownMs, ...others }: ShadowState): Refusal[] => {
    const refused = Object.keys(others).map((setting) => ({ setting, reason: 'Unknown setting.' }));
    if (intervalMs === device.intervalMs) return refused;
    const { min, max } = INTERVAL_MS;
    if (typeof intervalMs !== 'number' || (intervalMs !== ownMs && (intervalMs < min || intervalMs > max))) {
      return [...refused, { setting: 'intervalMs', reason: `Must be a number from ${min} to ${max}.` }];
    }
    device.setInterval(intervalMs);
    return refused;
  };
  return { current, saved: current, apply };
}

function settingsOf({ settings, running, meta }: Described, device: Paced, link: Pick<Link, 'publish'>): Settings {
  return {
    current: () => settings.current as ShadowState,
    saved: () => settings.saved,
    async apply(desired) {
      const refused = await settings.apply(desired);
      running.applySettings(settings.current);
      if (settings.current.intervalMs !== device.intervalMs) device.setInterval(settings.current.intervalMs);
      declareInterval(meta, device.intervalMs, link);
      return refused;
    },
  };
}
