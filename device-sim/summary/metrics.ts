import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../core/net/http/index.ts';
import type { Summary } from './fleet-stats.ts';
import type { Percentiles } from './latencies.ts';

export function fillMetrics(registry: Registry, summary: Summary): void {
  const { devices, connected, asleep = 0, reconnects, received } = summary;
  const gauge = addGauge(registry, 'lattice_sim_devices', 'Simulated devices', ['state']);
  gauge.set({ state: 'up' }, connected + asleep);
  gauge.set({ state: 'down' }, devices - connected - asleep);
  addCounter(registry, 'lattice_sim_reconnects_total', 'Reconnections').inc(reconnects);
  const { sent, acknowledged, unconfirmed, dropped } = summary;
  const readings = addCounter(registry, 'lattice_sim_readings_total', 'Readings, by outcome', ['fate']);
  for (const [fate, count] of Object.entries({ sent, acknowledged, unconfirmed, dropped }))
    readings.inc({ fate }, count);
  const waiting = addGauge(registry, 'lattice_sim_readings', 'Readings in flight', ['state']);
  waiting.set({ state: 'outstanding' }, summary.outstanding);
  const latency = addGauge(
    registry,
    'lattice_sim_latency_seconds',
    'Latency from publish to PUBACK, or to a subscriber',
    ['way', 'quantile'],
  );
  const tell = (way: string, { p50, p95, p99 }: Percentiles): void => {
    for (const [quantile, ms] of Object.entries({ 0.5: p50, 0.95: p95, 0.99: p99 }))
      latency.set({ way, quantile }, ms / 1_000);
  };
  tell('acknowledged', summary.latencyMs);
  if (received === undefined) return;
  readings.inc({ fate: 'received' }, received.readings);
  readings.inc({ fate: 'duplicated' }, received.duplicated);
  readings.inc({ fate: 'reordered' }, received.reordered);
  waiting.set({ state: 'on_the_way' }, received.lost);
  tell('received', received.latencyMs);
}
