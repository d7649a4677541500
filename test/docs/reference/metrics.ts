import { Registry } from 'prom-client';
import { fillMetrics as fillBrokerMetrics } from '../../../broker/monitoring/metrics/metrics.ts';
import { fillHlcMetrics } from '../../../core/net/http/index.ts';
import { fillMetrics as fillSimMetrics } from '../../../device-sim/summary/metrics.ts';
import { Alerts } from '../../../gateway/analytics/anomalies/alerts.ts';
import { anomaliesConfigSchema } from '../../../gateway/analytics/anomalies/config.ts';
import {
  fillFieldMetrics,
  fillMetrics as fillGatewayMetrics,
  fillStatisticsMetrics,
} from '../../../gateway/api/metrics.ts';
import { fillArtifactMetrics } from '../../../gateway/devices/artifacts/artifacts.ts';
import { fillAlertMetrics } from '../../../gateway/features/alerts/index.ts';
import { fillEvictionMetrics } from '../../../gateway/features/eviction/feature.ts';
import { fillSiteMetrics } from '../../../gateway/features/sites/feature.ts';
import { fillJobMetrics } from '../../../gateway/jobs/scheduler/runner.ts';
import { fillMetrics as fillStoreMetrics } from '../../../store/http/metrics.ts';
import { code, page, requireNone, table } from './page.ts';

type Fill = (registry: Registry, first: never, second: never) => void;

const alerts = new Alerts({ gatewayId: '', config: anomaliesConfigSchema.parse({}), publish: async () => {} });

const SOURCES: Record<string, Fill[]> = {
  broker: [fillBrokerMetrics],
  gateway: [
    fillGatewayMetrics,
    fillStatisticsMetrics,
    fillFieldMetrics,
    fillHlcMetrics,
    fillArtifactMetrics,
    fillJobMetrics,
    fillAlertMetrics,
    fillSiteMetrics,
    fillEvictionMetrics,
    (registry) => alerts.fillMetrics(registry),
  ],
  store: [fillStoreMetrics],
  simulator: [fillSimMetrics],
};

/** A status with every optional field present, so that metrics which an idle mesh omits are registered too. */
const anyStatus = new Proxy(() => {}, {
  apply: () => [],
  get: (_, key): unknown =>
    key === Symbol.iterator ? () => [].values() : key === Symbol.toPrimitive ? () => 0 : anyStatus,
}) as never;

const INTRO = `Brokers, gateways and stores serve Prometheus metrics at \`/metrics\` of their [HTTP API](http-api.md), along with the standard
\`process_*\` and \`nodejs_*\` metrics. The simulator serves its own with \`lattice sim --metrics-port 9464\`.
A metric is absent while its feature is disabled or its value is unknown. Sensor values are at [\`/metrics/readings\`](../grafana.md#prometheus).

On a broker, a link connects two neighbors, a stream carries messages to one broker over any number of links, and a bridge
connects to a third-party broker.`;

/** `served` holds a `part name type` line for each metric of a running mesh. */
export function metricsPage(served: readonly string[]): string {
  const sections = Object.entries(SOURCES).flatMap(([part, fills]) => {
    const rows: string[][] = [];
    const unlisted = new Set(served.filter((line) => line.startsWith(`${part} `)));
    const registry = new Registry();
    registry.registerMetric = (metric) => {
      // Make `set` and `inc` no-ops, because the placeholder status supplies values that are not numbers.
      for (const method of ['set', 'inc']) Object.defineProperty(metric, method, { get: () => () => {}, set() {} });
      const [name, help, labels] = ['name', 'help', 'labelNames'].map((key) => Reflect.get(metric, key));
      const type = metric.constructor.name.toLowerCase();
      rows.push([code(name), type, labels.map(code).join(', '), help]);
      unlisted.delete(`${part} ${name} ${type}`);
    };
    for (const fill of fills) fill(registry, anyStatus, anyStatus);
    requireNone('Metrics missing from SOURCES', [...unlisted]);
    return [`## ${part}`, table(['Metric', 'Type', 'Labels', 'Meaning'], rows.sort())];
  });
  return page('Metrics reference', INTRO, ...sections);
}
