import { expect, it } from 'vitest';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { panelFault } from '../../../dashboards/grafana/panel-queries.ts';

it.each(['embedded', 'influx', 'victoriametrics'])(
  'gives every variable a value in the queries for %s',
  async (driver) => {
    const queries: string[] = [];
    const endpoints = { site: 'home', store: { db: 'lattice', driver } } as unknown as Endpoints;
    await panelFault(endpoints, 1.8e12, async (query) => void queries.push(query));
    expect(queries.some((query) => query.includes('_over_time'))).toBe(driver === 'victoriametrics');
    expect(queries.some((query) => query.includes('lattice_value'))).toBe(driver === 'embedded');
    expect(queries.filter((query) => /\$[{a-z_]/.test(query))).toEqual([]);
  },
);
