import type { Builder } from '@grafana/grafana-foundation-sdk/cog';
import type { Panel } from '@grafana/grafana-foundation-sdk/dashboard';
import type { GatewayHealth } from '../../core/protocol/index.ts';
import type { Dialect, Selection } from './dialects/dialect.ts';
import { type ChartSpec, chart, GAP_MS, type PanelSpec, type StateSpec, stat, timeline } from './panels.ts';

export type GatewayField = Exclude<keyof GatewayHealth, 'kind' | 'node' | 'atMs'>;

export interface NodePanels<Field extends string> {
  /** The current value of each node that is online. */
  last(title: string, field: Field, width: number, unit?: string): Builder<Panel>;
  level(title: string, fields: Field[], options?: Partial<ChartSpec>): Builder<Panel>;
  /** Counters as per-second rates, ignoring resets. */
  rate(title: string, fields: Field[], options?: Partial<ChartSpec>): Builder<Panel>;
  /** An enumerated field, as a state timeline. */
  states(title: string, field: Field, states: readonly StateSpec[], options?: Partial<PanelSpec>): Builder<Panel>;
}

export function nodePanels<Field extends string>(dialect: Dialect, measurement: string): NodePanels<Field> {
  const of = (field: Field): Selection => ({ measurement, field, scope: ['site'], by: 'node' });
  const lines = (aggregate: 'mean' | 'rate', fields: Field[]) => ({
    min: 0,
    width: 12,
    gapMs: GAP_MS.health,
    targets: fields.flatMap((field) =>
      dialect.series(aggregate, { ...of(field), ...(fields.length > 1 && { name: field }) }),
    ),
  });
  return {
    // Looks only at the last minute; over the whole range, a node that is down would keep showing its last value.
    last: (title, field, width, unit = 'none') =>
      stat({ title, unit, width, targets: dialect.total('last', of(field)) }).timeFrom('1m'),
    level: (title, fields, options = {}) => chart({ title, ...lines('mean', fields), ...options }),
    rate: (title, fields, options = {}) => chart({ title, unit: 'suffix:/s', ...lines('rate', fields), ...options }),
    states: (title, field, states, options = {}) =>
      timeline({ title, states, width: 12, targets: dialect.series('max', of(field)), ...options }),
  };
}
