import { VirtualClock } from '../../../core/base/time/index.ts';
import { type AddRequest, METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import type { SharedState } from '../../../gateway/cluster/crdt/index.ts';
import { DeviceLimits } from '../../../gateway/devices/live-state/index.ts';
import type { DeviceRegistry } from '../../../gateway/devices/registry/index.ts';
import { SiteFormulas } from '../../../gateway/features/metrics/site-formulas.ts';
import { SiteMetrics } from '../../../gateway/features/metrics/site-metrics.ts';
import { FormulaBook, FormulaStage, FormulaTasks, Samples } from '../../../gateway/metrics/index.ts';
import { NOW_MS, pipeline, settingsOf } from './site.ts';

const registries = new WeakMap<SharedState, DeviceRegistry[]>();

/** One gateway's formulas, from the API to the decoded readings. Nodes that get the same `shared` and `time` are one site. */
export function formulaNode(shared: SharedState, time = { nowMs: NOW_MS }, isOwner = true) {
  const settings = settingsOf(shared, time);
  const samples = new Samples({
    isFresh: ({ key, metric }, ageMs) => {
      const live = [...(registries.get(shared) ?? [])].map((each) => each.find('home', key.slice(5))).findLast(Boolean);
      return (
        live !== undefined && ageMs <= new DeviceLimits(live.entry(), live.arrivals(), undefined).staleAfterMs(metric)
      );
    },
    isEvent: ({ key, metric }) => settings.latest(key)?.settings.get(metric)?.kind === 'event',
    recalibrated: (...args) => settings.recalibrated(...args),
    get: (key, leaf) => shared.state.leaf({ collection: 'device', key, leaf })?.value,
    set: (key, leaf, sample) => shared.write({ collection: 'device', key, leaf }, sample),
  });
  const state = { settings, samples, formulas: new FormulaBook(settings) };
  const { decode, registry, counts } = pipeline(settings, { stages: [new FormulaStage(() => state)] });
  registries.set(shared, [...(registries.get(shared) ?? []), registry]);
  const device = (name: string) => {
    const entry = registry.get('home', name);
    return entry && { ...entry, settings: Object.fromEntries(settings.latest(`home/${name}`)?.settings ?? []) };
  };
  const devices = () => [...registry.entries()];
  const metrics = new SiteMetrics({
    namesLike: () => ['in', 'out'],
    site: 'home',
    settings,
    device,
    devices,
    statedUnit: () => undefined,
  });
  const timers = new VirtualClock();
  const published: unknown[] = [];
  const tasks = new FormulaTasks({
    ownName: (device) => device,
    devices: () => [],
    site: 'home',
    state,
    clock: {
      wallMs: () => time.nowMs,
      monotonicMs: () => timers.monotonicMs(),
      setTimer: (ms, run) => timers.setTimer(ms, run),
    },
    owns: () => isOwner,
    publish: async (topic, payload) => void published.push(...decode([payload, time.nowMs, topic]).fields),
    forget: (name, metric) => registry.find('home', name)?.forgetMetric(metric),
  });
  const formulas = new SiteFormulas({
    guard: (_device, _metric, _formula, apply) => apply(),
    site: 'home',
    state,
    metrics,
    device,
    hasLogin: () => false,
    isAwaited: (name) => device(name) === undefined,
    nowMs: () => time.nowMs,
    create: (name) => registry.noteAvailability('home', name, 'online'),
    forget: (removed) => tasks.forget(removed),
  });
  const applied = async <T>(change: () => Promise<T>): Promise<T> => {
    const result = await change();
    time.nowMs += 1_000;
    return result;
  };
  return {
    state,
    time,
    counts,
    decode,
    device,
    add: async (name: string, metric: string, formula: string, more: Partial<AddRequest> = {}) =>
      formulas.add(name, METRIC_SETTINGS.add.body.parse({ metric, formula, ...more }), applied),
    remove: (name: string, metric: string) => formulas.remove(name, metric, applied),
    set: async (name: string, request: Parameters<SiteMetrics['set']>[1]) => metrics.set(name, request, applied),
    view: (name: string, metric: string) => formulas.explain(metrics.view(name, metric)),
    /** Ingests a reading `afterMs` later, saves the samples as a gateway soon would, and returns the stored fields. */
    send(name: string, values: object, afterMs = 10_000, kind = 'state') {
      time.nowMs += afterMs;
      const { fields } = decode([JSON.stringify(values), time.nowMs, `mesh/v1/home/${name}/${kind}`]);
      samples.save(`home/${name}`);
      return fields[0];
    },
    /** Runs the timer `afterMs` later, and returns the readings that it published. */
    async tick(afterMs = 1_000) {
      time.nowMs += afterMs;
      await timers.advance(1_000);
      return published.splice(0);
    },
  };
}
