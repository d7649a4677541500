import { deviceMetaSchema } from '../../core/protocol/index.ts';
import { SiteFormulas, SiteMetrics } from '../admin/index.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import { FormulaTasks, type FormulaTasksOptions } from '../metrics/index.ts';
import type { SiteInspector } from '../pipeline/trace/index.ts';
import type { FleetParts } from './fleet.ts';
import type { Readings } from './readings.ts';

/** Call it once the fleet's state is open. */
export function createSiteMetrics(
  site: string,
  fleet: FleetParts,
  { registry, discovery }: Readings,
  inspector: SiteInspector,
  isStored: (device: string, metric: string) => Promise<boolean>,
): SiteMetrics {
  const state = fleet.state as FleetState;
  state.settings.onChange((key) => {
    const device = registry.find(...(key.split('/') as [string, string]));
    if (device !== undefined) discovery.noteDescribed(device);
  });
  return new SiteMetrics({
    site,
    settings: state.settings,
    device: (name) => fleet.device(site, name, registry.get(site, name)),
    devices: () => fleet.devices(registry.entries()),
    statedUnit: (device, metric) => state.devices.statedUnit(site, device, metric),
    isStored,
    warnings: async () =>
      (await inspector.withoutMetricSettings()).map(
        (name) =>
          `${name} is offline or not yet upgraded. A gateway of 0.2.0 ignores metric settings and stores raw values.`,
      ),
  });
}

export function createFormulas(
  options: Omit<FormulaTasksOptions, 'state' | 'forget'>,
  metrics: SiteMetrics,
  fleet: FleetParts,
  { registry, discovery }: Readings,
): { formulas: SiteFormulas; tasks: FormulaTasks } {
  const { site, clock } = options;
  const state = fleet.state as FleetState;
  const forget = (device: string, metric: string): void => {
    const live = registry.find(site, device);
    if (live !== undefined) discovery.forgetMetric(live, metric);
    state.forgetMetric(site, device, metric);
  };
  const tasks = new FormulaTasks({ ...options, state, forget });
  const formulas = new SiteFormulas({
    site,
    state,
    metrics,
    device: (name) => fleet.device(site, name, registry.get(site, name)),
    nowMs: () => clock.wallMs(),
    create: (name) =>
      state.noteMeta(site, name, deviceMetaSchema.parse({ name, manufacturer: 'Lattice', model: 'Virtual device' })),
    forget: (removed) => tasks.forget(removed),
  });
  return { formulas, tasks };
}
