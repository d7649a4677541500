import type { Registry } from 'prom-client';
import { addCounter, metricsNamed } from '../../core/net/http/index.ts';

export function fillStatisticsMetrics(registry: Registry, leftOut: Readonly<Record<string, number>>): void {
  const { counter } = metricsNamed(registry, 'lattice_statistics');
  counter('left_out', 'Inputs omitted from the fleet statistics', leftOut, 'cause');
}

export function fillFieldMetrics(registry: Registry, issues: number): void {
  addCounter(registry, 'lattice_field_issues_total', 'Fields that were not stored as they were sent').inc(issues);
}
