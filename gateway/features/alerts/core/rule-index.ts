import { windowId } from '../../../../core/protocol/expression/index.ts';
import { conditionFor } from './own-limits.ts';
import type { Rule } from './rule.ts';
import { type FactSource, isSelected, type Selector, selectorText } from './selector.ts';
import type { Input, Threshold } from './threshold.ts';

/** The rules for one selector that read one input. No value strictly between `low` and `high` can cause a breach of any. */
export interface InputRules {
  input: Input;
  low: number;
  high: number;
  rules: Rule[];
  /**
   * Set if the input names this device, as in `temperature@outside`. Breaches then belong to the devices that the rules select, and this
   * device gets an alert only if the metric goes missing.
   */
  isRemote?: true;
}

export interface DeviceRules {
  thresholds: readonly InputRules[];
  anomalies: readonly Rule[];
}

interface SelectorRules {
  selector: Selector;
  inputs: Map<string, InputRules>;
  anomalies: Rule[];
  /** The rules whose limits depend on the device. They are not in `inputs`. */
  own: Rule[];
}

type Entry = Pick<SelectorRules, 'inputs' | 'anomalies'>;

/** Rules by device and metric, so that a normal reading costs two comparisons for each metric, however many rules there are. */
export class RuleIndex {
  readonly hasAnomalies: boolean;
  readonly hasTerms: boolean;
  /** The rules that read other devices' metrics. */
  readonly remote: Rule[] = [];
  /** The rules with a function over a window. */
  readonly windowed: Rule[] = [];
  readonly #selectors = new Map<string, SelectorRules>();
  /** The selectors that are not just a single device's name, and so must be matched against each device. */
  readonly #broad: SelectorRules[];
  /** Caches the last lookup of a device's rules, since consecutive devices usually match the same selectors. */
  #last: { entries: Entry[]; rules: DeviceRules } | undefined;
  /** The entry of each condition that has a device's attributes filled in. */
  readonly #filled = new WeakMap<Threshold, Entry>();

  constructor(rules: Iterable<Rule>) {
    for (const rule of rules) {
      const { condition, selector } = rule;
      if (condition.kind !== 'threshold' && condition.kind !== 'anomaly') continue;
      const entry = this.#selectors.getOrInsertComputed(selectorText(selector), () => ({
        selector,
        inputs: new Map(),
        anomalies: [],
        own: [],
      }));
      if (condition.kind === 'anomaly') {
        entry.anomalies.push(rule);
        continue;
      }
      if (condition.inputs.some(({ device }) => device !== undefined)) this.remote.push(rule);
      if (condition.inputs.some(({ window }) => window)) this.windowed.push(rule);
      for (const { device, ...input } of condition.inputs) {
        if (device === undefined) continue;
        const named = this.#selectors.getOrInsertComputed(device, () => ({
          selector,
          inputs: new Map(),
          anomalies: [],
          own: [],
        }));
        const create = (): InputRules => ({ input, low: -Infinity, high: Infinity, rules: [], isRemote: true });
        named.inputs.getOrInsertComputed(JSON.stringify(input), create).rules.push(rule);
      }
      if (condition.attributes) entry.own.push(rule);
      else addLimits(entry, rule, condition);
    }
    this.hasAnomalies = [...this.#selectors.values()].some(({ anomalies }) => anomalies.length > 0);
    this.hasTerms = [...this.#selectors.values()].some(({ selector }) => selector.where);
    this.#broad = [...this.#selectors].flatMap(([text, entry]) => (/[*,]/.test(text) ? entry : []));
  }

  get isEmpty(): boolean {
    return this.#selectors.size === 0;
  }

  of(device: string, source: FactSource): DeviceRules {
    const broad = this.#broad.filter(({ selector }) => isSelected(selector, device, source));
    const selected = [this.#selectors.get(device) ?? [], broad].flat();
    const entries: Entry[] = [...selected];
    for (const rule of selected.flatMap(({ own }) => own)) {
      const condition = conditionFor(rule.condition as Threshold, device, source);
      if (condition === undefined) continue;
      const entry = this.#filled.getOrInsertComputed(condition, () =>
        addLimits({ inputs: new Map(), anomalies: [] }, rule, condition),
      );
      entries.push(entry);
    }
    const last = this.#last;
    if (last?.entries.length === entries.length && entries.every((each, at) => each === last.entries[at]))
      return last.rules;
    const rules = {
      thresholds: entries.flatMap(({ inputs }) => [...inputs.values()]),
      anomalies: entries.flatMap(({ anomalies }) => anomalies),
    };
    this.#last = { entries, rules };
    return rules;
  }
}

function addLimits(entry: Entry, rule: Rule, condition: Threshold): Entry {
  // Inputs that only `until` reads are indexed without a limit, so that each of their values is evaluated and can end a breach.
  const ending = condition.inputs.filter((input) => !condition.references.includes(input));
  for (const { inputs, operator, limit } of [...condition.checks, { inputs: ending, operator: '', limit: undefined }]) {
    for (const input of inputs.filter(({ device }) => device === undefined)) {
      const key = `${input.isQuantity ? 'any' : ''}${windowId(input.window)}"${input.metric}`;
      const found = entry.inputs.getOrInsertComputed(key, () => ({ input, low: -Infinity, high: Infinity, rules: [] }));
      if (found.rules.at(-1) !== rule) found.rules.push(rule);
      if (typeof limit === 'number' && operator.startsWith('<')) found.low = Math.max(found.low, limit);
      else if (typeof limit === 'number' && operator.startsWith('>')) found.high = Math.min(found.high, limit);
      else found.high = -Infinity;
    }
  }
  return entry;
}
