import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../../core/net/http/index.ts';
import type { JobRunner } from './runner.ts';

export function fillJobMetrics(registry: Registry, runner: Pick<JobRunner, 'counters' | 'running'>): void {
  const events = addCounter(registry, 'lattice_gateway_job_events_total', 'Scheduled job runs, by outcome', [
    'job',
    'event',
  ]);
  for (const [job, counters] of runner.counters) {
    for (const [event, count] of Object.entries(counters)) events.inc({ job, event }, count);
  }
  addGauge(registry, 'lattice_gateway_jobs_running', 'Running jobs').set(runner.running);
}
