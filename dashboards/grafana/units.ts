import type { FieldConfigSource } from '@grafana/grafana-foundation-sdk/dashboard';
import { METRICS, type Metric } from '../../core/protocol/index.ts';

/** A plain suffix, because Grafana's own units rescale: 1013 W and 1008 W would both be "1.0 kW". */
export function formatOf({ symbol, decimals }: Metric): { unit: string; decimals: number } {
  return { unit: symbol === '' ? 'none' : `suffix:${symbol}`, decimals };
}

/** Grafana units cannot be variables, so these overrides pick a series' unit from the metric that ends its name, like `metricOf`. */
export function metricOverrides(): FieldConfigSource['overrides'] {
  const groups = new Map<string, string[]>();
  for (const [name, metric] of Object.entries(METRICS)) {
    // `battery` gets no unit, since a device that states none may send volts instead of a percentage.
    if (name === 'battery') continue;
    const format = JSON.stringify(formatOf(metric));
    groups.set(format, [...(groups.get(format) ?? []), name]);
  }
  return [...groups].map(([format, names]) => ({
    matcher: { id: 'byRegexp', options: `/^(?:.*(?:: |[./]))?(?:${names.join('|')})(?:[_.]\\d+)?$/` },
    properties: Object.entries(JSON.parse(format)).map(([id, value]) => ({ id, value })),
  }));
}
