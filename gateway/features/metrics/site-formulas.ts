import { duration } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { AddRequest, MetricChanged, MetricView } from '../../../core/operations/metrics.ts';
import { type ExpressionNode, referenceText, respell, type Value } from '../../../core/protocol/expression/index.ts';
import {
  decodeMessage,
  deviceKey,
  isMetricName,
  isProbe,
  type MetricSetting,
  meshTopic,
} from '../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import {
  CLEAR_ALL,
  compileFormula,
  corrected,
  type Formula,
  type FormulaState,
  type Input,
  resultOf,
} from '../../metrics/index.ts';
import { type Audit, checkUnit, refuse, type SiteMetrics } from './site-metrics.ts';

const MINUS_HINT = 'Put spaces around a minus, and backquotes around a metric name with a hyphen.';
export const FORMULAS_MAX = { device: 32, site: 1_000 };

export interface SiteFormulasOptions {
  site: string;
  state: FormulaState;
  metrics: SiteMetrics;
  device: (name: string) => DeviceEntry | undefined;
  hasLogin: (name: string) => boolean;
  isAwaited: (name: string) => boolean;
  nowMs: () => number;
  /** Lists a virtual device before its first reading. */
  create: (device: string) => void;
  forget: (removed: Formula) => void;
  /** Calls `apply` once the formula's results will be hidden from the users who may not see its inputs. */
  guard: <T>(device: string, metric: string, formula: string, apply: () => Promise<T>) => Promise<T>;
}

/** Checks, adds and removes the formulas of the site's devices. */
export class SiteFormulas {
  readonly #options: SiteFormulasOptions;

  constructor(options: SiteFormulasOptions) {
    this.#options = options;
  }

  /**
   * Checks a formula, and returns the settings that it gives its metric. A site file looks for cycles itself, among the formulas that the
   * site will have. Throws USAGE, METRIC_UNKNOWN.
   */
  planned(
    device: string,
    request: Omit<AddRequest, 'maxAgeMs' | 'unit' | 'label'> & MetricSetting,
    checksCycle = true,
  ) {
    const { site, state, metrics, hasLogin } = this.#options;
    const { metric } = request;
    const text = respell(request.formula, (input) => metrics.nameOf(input.device ?? device, input.metric));
    const formula = compileFormula(deviceKey(site, device), metric, { formula: text });
    const reported = Object.keys(this.#options.device(device)?.metrics ?? {}).filter(
      (name) => !state.formulas.get({ ...formula.output, metric: name }),
    );
    const cycle = checksCycle && state.formulas.cycleOf(formula);
    if (cycle)
      refuse(`The formula would depend on its own result: ${[formula.output, ...cycle].map(nameOf).join(' reads ')}.`);
    this.#check(formula, reported, request.mayWait);
    const mayBeVirtual = reported.length === 0 && formula.inputs.every(({ key }) => key !== formula.output.key);
    const virtual = mayBeVirtual && (request.virtual ?? !hasLogin(device));
    if (virtual && formula.inputs.length === 0)
      refuse(`${device} has not reported, so its formula must read other devices.`);
    const unit = request.unit ?? unitOf(formula.expression.root);
    if (unit) checkUnit(metric, unit, undefined);
    return { formula, setting: { formula: text, virtual, unit } };
  }

  /** Adds a formula or replaces one. The result has its present value. Throws USAGE, METRIC_UNKNOWN. */
  async add(device: string, request: AddRequest, audit: Audit): Promise<MetricChanged> {
    const { state, metrics, create, guard } = this.#options;
    const { metric, label, maxAgeMs = null } = request;
    const { formula, setting } = this.planned(device, request);
    const { formula: text, virtual } = setting;
    const entry = this.#options.device(device);
    const unit = setting.unit ?? (unitOf(state.formulas.get(formula.output)?.expression.root) ? null : undefined);
    const change = { formula: text, virtual: virtual || null, maxAgeMs, unit, label };
    const changed = await metrics.change(device, metric, change, (apply) =>
      guard(device, metric, text, () =>
        audit(() => {
          if (entry === undefined && virtual) create(device);
          for (const input of formula.inputs) this.#seed(input);
          return apply();
        }),
      ),
    );
    const added = state.formulas.get(formula.output) ?? formula;
    const raw = this.#resultOf(added);
    const awaited = formula.inputs.find((input) => this.#isAwaited(input));
    if (awaited) changed.warnings.push(metrics.waitText(deviceOf(awaited), awaited.metric));
    // `temperature@out-5` reads a device `out-5`.
    const stem = awaited && /^(.+)-[^-]+$/.exec(deviceOf(awaited))?.[1];
    if (stem && this.#options.device(stem)) changed.warnings.push(MINUS_HINT);
    return { ...changed, ...this.explain({ ...changed, value: corrected(added, raw) ?? null, raw: raw ?? null }) };
  }

  /** Throws METRIC_UNKNOWN, ACCOUNT_NOT_FOUND, or USAGE for a metric that is not computed or that another formula reads. */
  async remove(device: string, metric: string, audit: Audit): Promise<MetricChanged> {
    const { site, state, metrics, forget } = this.#options;
    const formula = state.formulas.get({ key: deviceKey(site, device), metric });
    if (formula === undefined) metrics.view(device, metric);
    if (formula === undefined)
      refuse(`${metric} of ${device} has no formula. \`lattice data delete\` deletes stored values.`);
    if (state.settings.own(formula.output.key)?.settings.get(metric)?.formula === undefined) {
      const name = state.settings.profiles?.of(device).find((each) => each.metrics?.[metric]?.formula)?.name;
      refuse(`${metric} comes from the profile ${name}. Remove it there, or exclude ${device} from the profile.`);
    }
    const isOwn = state.samples.find(formula.collision) !== undefined;
    const readers = this.#readersOf(formula.output).filter((other) => !isOwn && !state.formulas.cycleOf(other));
    if (readers.length > 0)
      refuse(`First remove or change ${readers.map(({ output }) => nameOf(output)).join(', ')}, which read it.`);
    const changed = await metrics.change(device, metric, CLEAR_ALL, audit);
    forget(formula);
    return changed;
  }

  /** Adds the reason why a formula gives no value, if it gives none. */
  explain(view: MetricView): MetricView {
    const { site, state, nowMs } = this.#options;
    const formula = state.formulas.get({ key: deviceKey(site, view.device), metric: view.metric });
    if (formula === undefined) return view;
    if (state.samples.find(formula.collision)) return { ...view, problem: 'the device now reports this name itself' };
    if (view.value !== null) return view;
    const raw = this.#resultOf(formula);
    const awaited = formula.inputs.find((input) => this.#isAwaited(input));
    if (awaited && raw === undefined) return { ...view, isWaiting: true, problem: `it waits for ${nameOf(awaited)}` };
    const missing = formula.inputs[this.#valuesOf(formula).indexOf(undefined)];
    const [value = null, tsMs = 0] = (missing && state.samples.find(missing)) ?? [];
    let problem = "an input is text or outside a function's range, or there is a division by zero";
    if (state.formulas.cycleOf(formula)) problem = 'it depends on its own result';
    else if (raw !== undefined)
      problem = corrected(formula, raw) === undefined ? 'the result is out of range' : 'it waits for the next reading';
    else if (missing)
      problem = `${nameOf(missing)} ${value === null ? 'has no value' : `is ${duration(nowMs() - tsMs)} old`}`;
    else if (formula.hasWindows) problem = 'its window is being filled, or has too few readings';
    return { ...view, problem };
  }

  #isAwaited(input: Input): boolean {
    const { device, state } = this.#options;
    return !Object.hasOwn(device(deviceOf(input))?.metrics ?? {}, input.metric) && !state.formulas.get(input);
  }

  #check(formula: Formula, reported: readonly string[], mayWait = false): void {
    const { state, metrics } = this.#options;
    const { output, inputs, expression } = formula;
    checkFormula(formula);
    if (reported.includes(output.metric) || state.samples.find(formula.collision))
      refuse(
        `${deviceOf(output)} already reports ${output.metric}. Choose another name, or correct it with \`lattice metric set\`.`,
      );
    for (const input of mayWait ? [] : inputs) {
      // `power@a-power@b` reads a device `a-power`, which is a slip rather than a device to wait for.
      const isSlip = /-/.test(deviceOf(input)) && expression.text.includes(`${deviceOf(input)}@`);
      if (this.#options.isAwaited(deviceOf(input)) && !isSlip) continue;
      try {
        metrics.view(deviceOf(input), input.metric);
      } catch (cause) {
        if (!(cause instanceof LatticeError) || !/\S-\S/.test(expression.text)) throw cause;
        throw new LatticeError(cause.code, `${cause.message} ${MINUS_HINT}`);
      }
    }
    const present = state.formulas.latest.get(output.key);
    if (!present?.has(output.metric)) checkFormulaCount((present?.size ?? 0) + 1, [...state.formulas.all()].length + 1);
  }

  #readersOf({ key, metric }: Pick<Input, 'key' | 'metric'>): Formula[] {
    const all = [...this.#options.state.formulas.all()];
    return all.filter(({ inputs }) => inputs.some((input) => input.key === key && input.metric === metric));
  }

  #seed(input: Input): void {
    const { state, nowMs } = this.#options;
    if (state.formulas.watched.get(input.key)?.has(input.metric) && state.samples.find(input)) return;
    const entry = this.#options.device(deviceOf(input));
    // A sample is saved with its device, so seeding one would list a device that does not exist yet.
    if (entry === undefined) return;
    const { metrics: values, lastSeenMs } = entry;
    const source = state.formulas.get(input);
    // An input that is itself a formula may not have run yet.
    const value = values[input.metric] ?? (source && corrected(source, this.#resultOf(source)));
    state.samples.seed(input, typeof value === 'boolean' ? Number(value) : value, lastSeenMs ?? nowMs());
  }

  #valuesOf({ inputs, setting }: Formula): Value[] {
    const { state, nowMs } = this.#options;
    return inputs.map((input) => state.samples.valueAt(input, nowMs(), setting.maxAgeMs));
  }

  #resultOf(formula: Formula): number | undefined {
    const values = this.#valuesOf(formula);
    return resultOf(formula, (at) => values[at], this.#options.state.windows);
  }
}

export function checkFormulaCount(ofDevice: number, ofSite: number): void {
  if (ofDevice > FORMULAS_MAX.device || ofSite > FORMULAS_MAX.site)
    refuse(`The limits are ${FORMULAS_MAX.device} formulas per device and ${FORMULAS_MAX.site} per site.`);
}

/** The checks that need no device. Throws USAGE. */
export function checkFormula({ output, expression }: Formula): void {
  if (!isStorable(output.metric) || isProbe(deviceOf(output)))
    refuse(
      "A metric's name starts with a letter, has up to 64 letters, digits and underscores, and is not reserved, as time is.",
    );
  if (isText(expression.root)) refuse('A formula must give a number; a condition gives 1 or 0.');
}

const deviceOf = ({ key }: Input): string => key.slice(key.indexOf('/') + 1);
const nameOf = (input: Input): string => referenceText({ metric: input.metric, device: deviceOf(input) });

export function unitOf(node: ExpressionNode | undefined): string | undefined {
  if (node?.type !== 'call') return undefined;
  return node.name === 'round' ? unitOf(node.args[0]) : node.builtIn.unit;
}

function isText(node: ExpressionNode): boolean {
  if (node.type === 'conditional') return isText(node.consequent) || isText(node.alternate);
  return node.type === 'literal' && typeof node.value === 'string';
}

/** Whether a device could report a number under this name, as a virtual device must. */
function isStorable(metric: string): boolean {
  const payload = Buffer.from(JSON.stringify({ [metric]: 1.5 }));
  try {
    const [update] = decodeMessage(
      { topic: meshTopic('s', 'd', 'state'), payload, receivedMs: 0, account: '' },
      { site: 's', timeZone: 'UTC' },
    );
    return isMetricName(metric) && update?.reading?.metrics[metric] === 1.5;
  } catch {
    return false;
  }
}
