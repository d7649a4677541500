import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { delay, type HlcClock, systemClock } from '../../base/time/index.ts';

/** The first scrape waits this long for the first samples of the event loop delay. */
const WARM_UP_MS = 30;

export interface MetricsPage {
  contentType: string;
  text(): Promise<string>;
}

/** Serves the process's metrics plus those that `fill` adds. Each scrape gets a new registry, so concurrent scrapes do not mix. */
export function metricsPage(fill: (registry: Registry) => void | Promise<void>): MetricsPage {
  const ofProcess = new Registry();
  let started: Promise<void> | undefined;
  // Starts collecting process metrics. This waits for the first scrape, because sampling the event loop wakes the process 100
  // times a second.
  const start = (): Promise<void> => {
    collectDefaultMetrics({ register: ofProcess });
    return delay(systemClock, WARM_UP_MS);
  };
  return {
    contentType: ofProcess.contentType,
    async text() {
      started ??= start();
      await started;
      const registry = new Registry();
      await fill(registry);
      const pages = await Promise.all([ofProcess.metrics(), registry.metrics()]);
      return pages.join('\n');
    },
  };
}

export function addCounter(registry: Registry, name: string, help: string, labelNames: string[] = []): Counter {
  return new Counter({ name, help, labelNames, registers: [registry] });
}

export function addGauge(registry: Registry, name: string, help: string, labelNames: string[] = []): Gauge {
  return new Gauge({ name, help, labelNames, registers: [registry] });
}

/** Adds a metric with one value, or with one for each value of `label`. An undefined value omits the metric. */
interface AddMetric {
  (name: string, help: string, value: number | undefined): void;
  (name: string, help: string, values: object, label: string): void;
}

/** Adds metrics whose names begin with `prefix` and an underscore. A counter's name also gets the suffix `_total`. */
export function metricsNamed(registry: Registry, prefix: string): { gauge: AddMetric; counter: AddMetric } {
  const adding =
    (add: typeof addGauge | typeof addCounter, suffix: string): AddMetric =>
    (name: string, help: string, value: number | object | undefined, label?: string) => {
      if (value === undefined) return;
      const metric = add(registry, `${prefix}_${name}${suffix}`, help, label === undefined ? [] : [label]);
      if (label === undefined) metric.inc(value as number);
      else for (const [key, each] of Object.entries(value)) metric.inc({ [label]: key }, each);
    };
  return { gauge: adding(addGauge, ''), counter: adding(addCounter, '_total') };
}

export function fillHlcMetrics(registry: Registry, hlc: Pick<HlcClock, 'driftMs' | 'refused'>): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_hlc');
  gauge('drift_ms', 'How far the hybrid logical clock runs ahead of the wall clock', hlc.driftMs);
  counter('refused', 'Peer timestamps rejected as too far in the future', Object.fromEntries(hlc.refused), 'peer');
}
