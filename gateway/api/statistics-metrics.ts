import type { Registry } from 'prom-client';
import { addCounter } from '../../core/net/http/index.ts';

export function fillStatisticsMetrics(registry: Registry, leftOut: Readonly<Record<string, number>>): void {
  const counter = addCounter(
    registry,
    'lattice_statistics_left_out_total',
    'Inputs omitted from the fleet statistics',
    ['cause'],
  );
  for (const [cause, count] of Object.entries(leftOut)) counter.inc({ cause }, count);
}

export function fillFieldMetrics(registry: Registry, issues: number): void {
  addCounter(registry, 'lattice_field_issues_total', 'Fields that were not stored as they were sent').inc(issues);
}
