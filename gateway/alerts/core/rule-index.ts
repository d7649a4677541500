import { getOrCreate } from '../../../core/collections/index.ts';
import { matches, type Rule } from './rule.ts';

/** The rules for one device pattern and metric. No value strictly between `low` and `high` breaches any of them. */
interface MetricRules {
  metric: string;
  low: number;
  high: number;
  rules: Rule[];
}

export interface DeviceRules {
  thresholds: readonly MetricRules[];
  anomalies: readonly Rule[];
}

interface PatternRules {
  metrics: Map<string, MetricRules>;
  anomalies: Rule[];
}

/** Rules by device and metric, so that a normal reading costs two comparisons for each metric, however many rules there are. */
export class RuleIndex {
  readonly hasAnomalies: boolean;
  readonly #patterns = new Map<string, PatternRules>();
  readonly #wildcards: string[];

  constructor(rules: Iterable<Rule>) {
    for (const rule of rules) {
      const { condition } = rule;
      if (condition.kind !== 'threshold' && condition.kind !== 'anomaly') continue;
      const entry = getOrCreate(this.#patterns, rule.device, () => ({ metrics: new Map(), anomalies: [] }));
      if (condition.kind === 'anomaly') {
        entry.anomalies.push(rule);
        continue;
      }
      const { metric, operator, limit } = condition;
      const found = getOrCreate(entry.metrics, metric, () => ({ metric, low: -Infinity, high: Infinity, rules: [] }));
      found.rules.push(rule);
      if (operator.startsWith('<')) found.low = Math.max(found.low, Number(limit));
      else found.high = Math.min(found.high, operator.startsWith('>') ? Number(limit) : -Infinity);
    }
    this.hasAnomalies = [...this.#patterns.values()].some(({ anomalies }) => anomalies.length > 0);
    this.#wildcards = [...this.#patterns.keys()].filter((pattern) => pattern.includes('*'));
  }

  get isEmpty(): boolean {
    return this.#patterns.size === 0;
  }

  of(device: string): DeviceRules {
    const patterns = [device, ...this.#wildcards.filter((pattern) => matches(pattern, device))];
    const entries = patterns.flatMap((pattern) => this.#patterns.get(pattern) ?? []);
    return {
      thresholds: entries.flatMap(({ metrics }) => [...metrics.values()]),
      anomalies: entries.flatMap(({ anomalies }) => anomalies),
    };
  }
}
