import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { AutomationInput } from '../../../../core/protocol/automations/automation-facts.ts';
import { windowId } from '../../../../core/protocol/expression/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/limits.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import {
  type Input,
  idle,
  type Level,
  parseCondition,
  readsField,
  samplesIn,
  selects,
  type Threshold,
  verdictOf,
  withUntil,
} from '../../alerts/core/index.ts';
import type { Rule, Sample } from './rule.ts';

/* Evaluates an automation's condition with the evaluator of alerts. */

type Described = Pick<Rule, 'when' | 'until' | 'devices' | 'exclude' | 'locations'>;

export interface Directory {
  /** Absent while no gateway runs. */
  names?(): string[];
  entry(device: string): DeviceEntry | undefined;
  locationOf(device: string): string | undefined;
  limitsOf?(entry: DeviceEntry): Pick<DeviceLimits, 'whole' | 'device' | 'metric' | 'staleAfterMs'>;
  /** The present name of the device that has this name in its topics. */
  nameOf(ownName: string): string;
}

/** The last samples of the fields that a rule reads. Unavailable ones count as stale. */
export interface Samples {
  fresh: Sample[];
  stale: Sample[];
}

export interface Evaluation {
  /** By device, the condition's result: `breach`, `clear`, or `band` (within the hysteresis). Omits devices with too little fresh data. */
  levels: ReadonlyMap<string, Level>;
  /** The inputs without a usable value. */
  unknown: AutomationInput[];
}

const THRESHOLDS = new WeakMap<Described, Threshold>();
const NAMED_MAX = 3;

/** Throws ALERT_RULE_INVALID or AUTOMATION_INVALID. */
export function thresholdOf(rule: Described): Threshold | undefined {
  if (rule.when === undefined) return undefined;
  const known = THRESHOLDS.get(rule);
  if (known !== undefined) return known;
  const condition = parseCondition(rule.when);
  if (condition.kind !== 'threshold')
    throw new LatticeError('AUTOMATION_INVALID', "An automation's condition compares metrics, as in temperature > 30.");
  const threshold = withUntil(condition, rule.until);
  THRESHOLDS.set(rule, threshold);
  return threshold;
}

/** The inputs of a rule's condition that come from a device. */
export function inputsFrom(rule: Described, device: string, directory: Pick<Directory, 'locationOf'>): Input[] {
  const isSelected = selects(
    rule,
    device,
    rule.locations.length > 0 ? { location: directory.locationOf(device) } : undefined,
  );
  return thresholdOf(rule)?.inputs.filter((input) => (input.device ?? (isSelected && device)) === device) ?? [];
}

/** Formats a condition's input as `METRIC`, or as `METRIC@DEVICE` if it names a device. */
export function inputName({ metric, device }: Input): string {
  return device === undefined ? metric : `${metric}@${device}`;
}

/** The first few inputs and the number of the others, for a fact. */
export function fewInputs(all: readonly AutomationInput[]): { inputs: AutomationInput[]; more: number } {
  return { inputs: all.slice(0, NAMED_MAX), more: Math.max(0, all.length - NAMED_MAX) };
}

/** Of two fresh samples of one metric, the last counts. */
export function evaluate(rule: Rule, { fresh, stale }: Samples, directory: Directory): Evaluation {
  const levels = new Map<string, Level>();
  const threshold = thresholdOf(rule);
  if (threshold === undefined) return { levels, unknown: [] };
  const byDevice = Map.groupBy(fresh, ({ device }) => device);
  const reads = (input: Input, { device, metric }: Sample): boolean =>
    inputsFrom(rule, device, directory).includes(input) &&
    readsField(input, metric, (input.isQuantity && directory.entry(device)) || {});
  const isOwn = (device: string): boolean => inputsFrom(rule, device, directory).some((each) => !each.device);
  const subjects = [...byDevice.keys()].filter(isOwn);
  const located = ({ metric, device = rule.devices.join(',') }: Input): AutomationInput => ({ device, metric });
  const unusable: Input[] = [];
  // If no selected device has a fresh sample, evaluates once anyway: the METRIC@DEVICE inputs alone may determine the result.
  for (const subject of subjects.length > 0 ? subjects : ['']) {
    const verdict = verdictOf(threshold, rule.hysteresis, (input) => {
      const device = input.device ?? subject;
      const notes = (input.isQuantity && directory.entry(device)) || {};
      const isDead = (sample: Sample): boolean => sample.device === device && readsField(input, sample.metric, notes);
      if (needsEveryField(threshold, input) && stale.some(isDead)) return [];
      if (input.window) {
        const fields = new Map(
          byDevice.get(device)?.map((each) => [each.metric, each.windows?.[windowId(input.window)]]),
        );
        const read = [...fields].filter(([metric]) => readsField(input, metric, notes));
        const known = read.flatMap(([metric, value]) => (value === undefined ? [] : { metric, value }));
        return known.length < read.length && needsEveryField(threshold, input) ? [] : known;
      }
      const resting = byDevice.get(device)?.find((each) => each.isIdle && readsField(input, each.metric, notes));
      if (resting) return [idle(resting.metric)];
      const metrics = Object.fromEntries((byDevice.get(device) ?? []).map(({ metric, value }) => [metric, value]));
      return samplesIn({ ...notes, metrics }, input);
    });
    if (verdict.level !== undefined) levels.set(subject, verdict.level);
    else unusable.push(...verdict.unknown);
  }
  const unseen = threshold.inputs.filter((input) => ![...fresh, ...stale].some((sample) => reads(input, sample)));
  const missing = [...stale, ...unseen];
  const unknown = (missing.length === 0 && levels.size === 0 ? unusable : missing).map(located);
  const byName = new Map(unknown.map((input) => [inputName(input), input]));
  return { levels, unknown: [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, input]) => input) };
}

/**
 * Whether any single field that the input matches could switch the rule off, as in `not any temperature > 60`. If so, one stale field makes
 * the whole input unknown, since that field might be the one over the limit.
 */
function needsEveryField({ checks, until, isPerField }: Threshold, input: Input): boolean {
  const ending = isPerField ? [] : (until?.checks.filter(({ isForAll }) => !isForAll) ?? []);
  return [...checks.filter(({ isForAll }) => isForAll), ...ending].some(({ inputs }) => inputs.includes(input));
}
