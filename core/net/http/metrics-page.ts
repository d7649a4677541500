import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { delay, systemClock } from '../../time/index.ts';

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
