import { type Expression, evaluate, parseExpression, type Value } from '../../core/protocol/expression/index.ts';
import { isRescaled, type MetricSetting } from '../../core/protocol/index.ts';
import { calibrated } from './calibration.ts';
import type { Period } from './period.ts';
import { type Input, inputOf } from './samples.ts';
import type { MetricSettings } from './settings.ts';
import type { Windows, WindowValue } from './windows.ts';

export interface Formula {
  output: Input;
  /** Has a sample once the device has itself reported a metric of the formula's name. That turns the formula off. */
  collision: Input;
  setting: MetricSetting;
  expression: Expression;
  /** One for each of the expression's references. */
  inputs: readonly Input[];
  hasWindows: boolean;
  hasCount: boolean;
}
export type Formulas = ReadonlyMap<string, Formula>;
const NO_FORMULAS: Formulas = new Map();

/** The devices of a profile share its setting, and so parse its formula once. */
const expressions = new WeakMap<MetricSetting, Expression>();

/** Throws USAGE. */
export function compileFormula(key: string, metric: string, setting: MetricSetting): Formula {
  const expression = expressions.getOrInsertComputed(setting, () => parseExpression(setting.formula ?? ''));
  const site = key.slice(0, key.indexOf('/'));
  const inputs = expression.references.map(({ metric, device }) =>
    inputOf(device === undefined ? key : `${site}/${device}`, metric),
  );
  const functions = expression.references.flatMap(({ window }) => window?.fn ?? []);
  const [hasWindows, hasCount] = [functions.length > 0, functions.includes('count')];
  return {
    output: inputOf(key, metric),
    collision: inputOf(key, `${metric}~own`),
    setting,
    expression,
    inputs,
    hasWindows,
    hasCount,
  };
}

function compileAll(key: string, settings: Iterable<[string, MetricSetting]>): Formulas {
  let formulas = NO_FORMULAS;
  for (const [metric, setting] of settings) {
    try {
      if (setting.formula !== undefined) formulas = new Map(formulas).set(metric, compileFormula(key, metric, setting));
    } catch {
      // A later version may have written a function that this one lacks. That must not stop the readings.
    }
  }
  return formulas;
}

/** The value of an input that has a window. */
export function windowOf({ output, inputs, expression }: Formula, index: number, windows?: Windows): WindowValue {
  const { key, metric } = inputs[index] as Input;
  return windows?.read(key.slice(key.indexOf('/') + 1), metric, expression.references[index]!, key === output.key);
}

/** The result without floating-point noise, before calibration. A physical function is no more exact than three decimals. */
export function resultOf(formula: Formula, latestAt: (index: number) => Value, windows?: Windows): number | undefined {
  const { root, references } = formula.expression;
  // A window must not outlive its sensor, so it needs a fresh latest value. Only what was counted stays so.
  const inputAt = (index: number): Value => {
    const { window } = references[index]!;
    if (window === undefined) return latestAt(index);
    return window.fn === 'count' || latestAt(index) !== undefined
      ? (windowOf(formula, index, windows) ?? undefined)
      : undefined;
  };
  const value = evaluate(root, formula.hasWindows ? inputAt : latestAt);
  if (typeof value !== 'number') return undefined;
  return root.type === 'call' && root.builtIn.unit ? Math.round(value * 1e3) / 1e3 + 0 : calibrated(value, 1, 0);
}

/** The calibrated result, if it is in the valid range. */
export function corrected({ setting }: Formula, raw: number | undefined): number | undefined {
  const { scale = 1, offset = 0, min = -Number.MAX_VALUE, max = Number.MAX_VALUE } = setting;
  const value = raw !== undefined && isRescaled(setting) ? calibrated(raw, scale, offset) : raw;
  return value !== undefined && value >= min && value <= max ? value : undefined;
}

/** The compiled formulas of the metric settings, and what depends on all of them: the metrics that they read, and cycles. */
export class FormulaBook {
  readonly #settings: MetricSettings;
  readonly #compiled = new WeakMap<Period, Formulas>();
  readonly #latest = new Map<string, Formulas>();
  readonly #changed: Set<string>;
  #watched: ReadonlyMap<string, ReadonlySet<string>> = new Map();
  #ofProfiles: Formula[] = [];
  /** Removed formulas, until their latest values have been deleted. */
  readonly removed = new Set<Formula>();

  constructor(settings: MetricSettings) {
    this.#settings = settings;
    this.#changed = new Set([...settings.keys(), ...(settings.profiles?.hasMetrics ? [settings.everyKey] : [])]);
    settings.onChange((key) => this.#changed.add(key));
  }

  /** The newest formulas that devices have of their own, by device and metric. */
  get latest(): ReadonlyMap<string, Formulas> {
    if (this.#changed.size > 0) this.#refresh();
    return this.#latest;
  }

  /** The metrics that formulas read, by device. A change of any formula replaces the object. */
  get watched(): ReadonlyMap<string, ReadonlySet<string>> {
    if (this.#changed.size > 0) this.#refresh();
    return this.#watched;
  }

  /** The newest formulas of the profiles, for the device `*`. */
  get ofProfiles(): readonly Formula[] {
    if (this.#changed.size > 0) this.#refresh();
    return this.#ofProfiles;
  }

  *all(): Generator<Formula> {
    for (const formulas of this.latest.values()) yield* formulas.values();
  }

  get({ key, metric }: Pick<Input, 'key' | 'metric'>): Formula | undefined {
    const own = this.latest.get(key)?.get(metric);
    return this.#settings.profiles?.hasMetrics ? this.of(key, this.#settings.latest(key)).get(metric) : own;
  }

  of(key: string, period: Period | undefined): Formulas {
    if (period === undefined) return NO_FORMULAS;
    return this.#compiled.get(period) ?? this.#compiled.getOrInsert(period, compileAll(key, period.settings));
  }

  /** The inputs through which a formula depends on its own result, if it does. `own` replaces its device's newest formulas. */
  cycleOf(
    { output, inputs }: Formula,
    own = this.of(output.key, this.#settings.latest(output.key)),
  ): Input[] | undefined {
    const seen = new Set<string>();
    const search = (from: readonly Input[]): Input[] | undefined => {
      for (const input of from) {
        if (input.key === output.key && input.metric === output.metric) return [input];
        const next = input.key === output.key ? own?.get(input.metric) : this.get(input);
        const id = `${input.key} ${input.metric}`;
        const path = next && !seen.has(id) && seen.add(id) ? search(next.inputs) : undefined;
        if (path !== undefined) return [input, ...path];
      }
      return undefined;
    };
    return search(inputs);
  }

  #refresh(): void {
    const { everyKey, profiles } = this.#settings;
    let isChanged = this.#changed.delete(everyKey);
    for (const key of this.#changed) {
      const [before = NO_FORMULAS, after] = [this.#latest.get(key), this.of(key, this.#settings.own(key))];
      for (const [metric, formula] of before) if (!after.has(metric)) this.removed.add(formula);
      if (after.size > 0) this.#latest.set(key, after);
      else this.#latest.delete(key);
      isChanged ||= before !== after;
    }
    this.#changed.clear();
    if (!isChanged) return;
    const watched = new Map<string, Set<string>>();
    this.#ofProfiles = (profiles?.all ?? []).flatMap(({ metrics = {} }) => [
      ...compileAll(everyKey, Object.entries(metrics)).values(),
    ]);
    for (const { key, metric } of [...this.all(), ...this.#ofProfiles].flatMap(({ inputs }) => inputs))
      if (key !== everyKey) watched.set(key, (watched.get(key) ?? new Set()).add(metric));
    this.#watched = watched;
  }
}
