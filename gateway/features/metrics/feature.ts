import { deviceMetaSchema } from '../../../core/protocol/index.ts';
import { fieldsOf, storedMetric } from '../../history/index.ts';
import { Calibration, FormulaStage, FormulaTasks, forEachOutOfRange } from '../../metrics/index.ts';
import { defineFeature, importedAmong, type Needs, type Running } from '../../wiring/index.ts';
import { Confirmations } from './confirmations.ts';
import { InvalidValues } from './invalid-values.ts';
import { metricRoutes } from './routes.ts';
import { metricSections } from './section.ts';
import { SiteFormulas } from './site-formulas.ts';
import { SiteMetrics } from './site-metrics.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    metrics: SiteMetrics;
  }
}

const COMPARED_MAX = 5_000;

const NEEDS = [
  'admin',
  'authenticator',
  'beforeFormula',
  'broker',
  'collections',
  'devices',
  'inspector',
  'latest',
  'owns',
  'readings',
  'settings',
  'state',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The users' settings of metrics (calibration, valid range, unit) and the metrics that formulas compute. */
export const metrics = defineFeature({ name: 'metrics', needs: NEEDS, start });

function start(parts: Given): Running {
  const { config, clock, state, devices, readings, inspector, broker, owns, admin } = parts;
  const { site, store } = config;
  const { settings } = state;
  const { registry, discovery } = readings.live;
  settings.onChange((key) => {
    const device = registry.find(...(key.split('/') as [string, string]));
    if (device !== undefined) discovery.noteDescribed(device);
  });
  const metrics = new SiteMetrics({
    site,
    settings,
    device: devices.entry,
    devices: devices.entries,
    statedUnit: (device, metric) => state.devices.statedUnit(site, device, metric),
    storedFields: (device) => fieldsOf({ site, store, clock: admin.clock }, device),
    imported: () => importedAmong(parts),
    storedMetric: (...name) => storedMetric({ site, store, clock: admin.clock }, ...name),
    namesLike: (device) => (devices.has(device) ? [] : [...devices.everyName().take(COMPARED_MAX)]),
    isAwaited: devices.isAwaited,
    offlineGateways: () => inspector.offline,
  });
  const forget = (device: string, metric: string): void => {
    const live = devices.live(device);
    if (live !== undefined) discovery.forgetMetric(live, metric);
    state.forgetMetric(site, device, metric);
  };
  const formulaState = { settings, formulas: state.formulas, samples: state.samples, windows: parts.latest.windows };
  const tasks = new FormulaTasks({
    site,
    devices: devices.eachName,
    clock,
    owns,
    publish: broker.publish,
    state: formulaState,
    forget,
    ownName: devices.ownName,
  });
  const formulas = new SiteFormulas({
    site,
    state: formulaState,
    metrics,
    device: devices.entry,
    hasLogin: devices.hasLogin,
    isAwaited: devices.isAwaited,
    nowMs: () => clock.wallMs(),
    create: (name) =>
      state.noteMeta(site, name, deviceMetaSchema.parse({ name, manufacturer: 'Lattice', model: 'Virtual device' })),
    forget: (removed) => tasks.forget(removed),
    guard: (device, metric, formula, apply) => parts.beforeFormula()?.(device, metric, formula, apply) ?? apply(),
  });
  const invalid = new InvalidValues({
    settings,
    entryOf: devices.entryIn,
    lastValue: (ofSite, device, metric) => registry.find(ofSite, device)?.lastValue(metric),
  });
  const staged = { ...formulaState, ready: () => tasks.ready() };
  readings.stages.push(new Calibration(() => settings), invalid, new FormulaStage(() => staged));
  const confirmations = new Confirmations(parts);
  return {
    provides: { metrics },
    routes: (app) => metricRoutes(app, devices.inPath, { metrics, formulas, confirmations }, admin, parts),
    sections: metricSections(parts, { metrics, formulas, confirmations }),
    observe(batch, from, to) {
      forEachOutOfRange(batch, from, to, (...value) => state.noteOutOfRange(...value));
      confirmations.observe(batch, from, to);
    },
    async onEdit(event) {
      if (event.kind === 'remove') await settings.removeDevice(event.site, event.device);
      else if (event.kind === 'move') {
        // The settings were already copied when the rename or merge began, so `moveDevice` is only needed to update formulas. The old
        // name's settings are removed first, or it would also give a replaced sensor's calibration to the new sensor.
        await settings.removeDevice(site, event.move.from);
        await settings.moveDevice(site, event.move.from, event.move.to);
      } else if (event.kind === 'delete')
        for (const [metric, latest] of Object.entries(event.entry.metrics))
          state.samples.discard(
            `${site}/${event.entry.device}`,
            metric,
            ([value, , ms]) => value !== latest && event.isDeleted(metric, value, ms),
          );
    },
    stop() {
      confirmations.stop();
      return tasks.stop();
    },
  };
}
