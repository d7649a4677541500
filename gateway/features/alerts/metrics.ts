import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../../core/net/http/index.ts';
import type { AlertsStatus } from '../../../core/protocol/index.ts';

export function fillAlertMetrics(registry: Registry, status: AlertsStatus | undefined): void {
  if (status === undefined) return;
  const { deliveries } = status;
  const gauge = (name: string, help: string, value: number): void =>
    addGauge(registry, `lattice_alerting_${name}`, help).set(Number(value));
  const count = (name: string, help: string, value: number): void =>
    addCounter(registry, `lattice_alerting_${name}_total`, help).inc(Number(value));
  gauge('rules', 'Alert rules of the site', status.rules);
  gauge('firing', 'Firing alerts of the site', status.firing);
  gauge('queued', 'Deliveries of the site that are waiting', deliveries.queued);
  count('delivered', 'Notifications of the site that were delivered', deliveries.delivered);
  count('failed', 'Deliveries of the site that failed for good', deliveries.failed);
  count('dropped', 'Deliveries of the site that were dropped from a full queue', deliveries.dropped);
}
