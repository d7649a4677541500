import { evaluate, isSameReference } from '../../../../core/protocol/expression/index.ts';
import { isSameText, isUnit, type MetricValue, storedName } from '../../../../core/protocol/index.ts';
import { isErrorValue, measuredBy } from '../../../devices/registry/error-values.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { fieldsOf, isEvent, isOptional, own, quantityOf } from '../../../devices/registry/quantity.ts';
import { gaugeOf, isFlaggedGood } from './battery.ts';
import { comparable, type Level, levelOf } from './comparison.ts';
import { fitsAll, takesHysteresis } from './hysteresis.ts';
import { type Check, type Input, isBatteryLow, type Test, type Threshold } from './threshold.ts';

/** A field's latest value. If the rule reads a quantity, such as `any temperature`, the value is converted to the quantity's unit. */
export interface Sample {
  metric: string;
  value: MetricValue;
  /** The value may be outdated. It cannot start an alert, but still blocks a recovery if it is past the limit or within the hysteresis. */
  isStale?: boolean;
  /** The value may be a failed probe's. It can start an alert, but never ends one. */
  isDoubtful?: boolean;
  /** For `battery low`: the value that the device sent, such as a voltage, before conversion to the 0-100 charge in `value`. */
  reported?: MetricValue;
  /** An event that is not occurring. It has no value, and every comparison of it is false. */
  isIdle?: boolean;
}

export const idle = (metric: string): Sample => ({ metric, value: '', isIdle: true });

/**
 * Looks up the latest values of a condition's input: at most one for a named metric, or one per matching field for `any temperature` and
 * the like.
 */
export type Latest = (input: Input) => readonly Sample[];

/** Gives the value of an input with a window, for one of its fields, if it is known. */
export type ReadWindow = (field: string, input: Input) => number | undefined | null;

/** An unknown window neither starts nor ends an alert. Nor does one whose probe has failed, but what was counted stays so. */
export function windowSample(metric: string, input: Input, hasFailed: boolean, read?: ReadWindow): Sample {
  const value = read?.(metric, input) ?? undefined;
  const isKnown = value !== undefined && (!hasFailed || input.window?.fn === 'count');
  return isKnown ? { metric, value } : { metric, value: 0, isStale: true, isDoubtful: true };
}

export interface Verdict {
  /** Undefined if it depends on an unknown value. */
  level: Level | undefined;
  /** The comparisons that decided the level, each with a sample for each of its inputs. */
  causes: { check: Check; samples: Sample[] }[];
  /** The inputs that have no usable value, even if the others decide the level. */
  unknown: Input[];
  /** False if no value of the unknown inputs would make it a breach. */
  mayBreach: boolean;
}

type Judge = (check: Check, value: number | string, limit: number | string, isStale: boolean) => Level | undefined;

/**
 * How `or` and `and` combine their operands' levels: the result is the first level in the list that any operand has. `undefined` is an
 * unknown level. For `and` it comes before `band`, since the unknown operand might clear the condition.
 */
const PRIORITY = { or: ['breach', 'band', undefined, 'clear'], and: ['clear', undefined, 'band', 'breach'] } as const;

const exactly: Judge = ({ operator }, value, limit, isStale) =>
  isStale ? undefined : levelOf({ operator, limit }, 0, value);
/** Turns `clear` into `band`, the level that neither starts nor ends an alert, so that only the `until` condition can end the alert. */
const latching: Judge = (...args) => (exactly(...args) === 'clear' ? 'band' : exactly(...args));

/**
 * Evaluates a condition against the latest values. `hysteresis` applies to all comparisons; if it is undefined, or the comparisons measure
 * different quantities, each uses its own default. `ifAbsent` is the level of a comparison for which the device has no value.
 */
export function verdictOf(
  threshold: Threshold,
  hysteresis: number | undefined,
  latest: Latest,
  ifAbsent?: Level,
): Verdict {
  const { until, inputs, isPerField } = threshold;
  if (until === undefined) {
    const shared = fitsAll(threshold, hysteresis) ? hysteresis : undefined;
    return walk(threshold, latest, ifAbsent, (check, value, limit, isStale) => {
      const width = (takesHysteresis(check) ? shared : undefined) ?? check.hysteresis;
      const level = levelOf({ operator: check.operator, limit }, width, value);
      return isStale && level !== 'clear' ? undefined : level;
    });
  }
  // Evaluates each matching field separately, so that a device's cool probe cannot satisfy `until` and end its hot probe's alert.
  const fields = isPerField ? latest(inputs[0] as Input) : [];
  if (fields.length > 1)
    return joined(
      'or',
      fields.map((sample) => verdictOf(threshold, undefined, () => [sample])),
    );
  const end = walk(until, latest, ifAbsent, exactly, 'clear');
  const hasEnded = end.level === 'breach';
  const lasting: Verdict = hasEnded
    ? { ...end, level: 'clear', mayBreach: false }
    : { ...end, level: end.level && 'breach', mayBreach: true, causes: [] };
  return joined('and', [walk(threshold, latest, ifAbsent, latching), lasting]);
}

/**
 * Like `verdictOf`, which automations use, except that an input without a value neither ends an alert nor keeps it from firing when the
 * other inputs are enough for a breach.
 */
export function alertVerdictOf(
  threshold: Threshold,
  hysteresis: number | undefined,
  latest: Latest,
  ifAbsent?: Level,
): Verdict {
  const verdict = verdictOf(threshold, hysteresis, latest, ifAbsent);
  if (verdict.unknown.length === 0 || verdict.level === 'breach' || verdict.level === 'clear') return verdict;
  const { until, ...when } = threshold;
  if (until !== undefined) {
    const start = alertVerdictOf(when, undefined, latest, ifAbsent);
    // Ignores `until` if the main condition is breached, or if none of the inputs of `until` has a value, as the alert could never end.
    if (start.level === 'breach' || until.inputs.every((input) => latest(input).length === 0)) return start;
  }
  return { ...verdict, level: verdict.mayBreach ? undefined : 'band' };
}

/** `alarming` is the only level that a doubtful value may decide. */
function walk(
  { test, references }: Threshold,
  latest: Latest,
  ifAbsent: Level | undefined,
  judge: Judge,
  alarming: Level = 'breach',
): Verdict {
  const compare = (check: Check, samples: Sample[]): Verdict => {
    if (samples.some(({ isIdle }) => isIdle))
      return { level: judge({ ...check, operator: '==' }, 0, 1, false), causes: [], unknown: [], mayBreach: false };
    const inputOf = (index: number): number | string | undefined => {
      // An attribute that was not filled in has no sample, and so is unknown.
      const sample = samples[check.inputs.indexOf(references[index] as Input)];
      return sample && comparable(sample.value);
    };
    const [value, limit] = [evaluate(check.left, inputOf), evaluate(check.right, inputOf)];
    const stale = check.inputs.filter((_, at) => samples[at]?.isStale);
    const level = value === undefined || limit === undefined ? undefined : judge(check, value, limit, stale.length > 0);
    if (level === undefined || (level !== alarming && samples.some(({ isDoubtful }) => isDoubtful)))
      return { level: undefined, causes: [], unknown: stale.length > 0 ? stale : check.inputs, mayBreach: true };
    return { level, causes: [{ check, samples }], unknown: stale, mayBreach: level === 'breach' };
  };
  const visit = (node: Test): Verdict => {
    if ('join' in node) return joined(node.join, node.parts.map(visit));
    const rows = node.inputs.reduce<Sample[][]>(
      (before, input) => latest(input).flatMap((sample) => before.map((row) => [...row, sample])),
      [[]],
    );
    if (rows.length > 0)
      return joined(
        node.isForAll ? 'and' : 'or',
        rows.map((samples) => compare(node, samples)),
      );
    const level = node.inputs.some(({ device }) => device) ? undefined : ifAbsent;
    const unknown = node.inputs.filter((input) => latest(input).length === 0);
    return { level, causes: [], unknown, mayBreach: (level ?? 'breach') === 'breach' };
  };
  return visit(test);
}

function joined(join: 'and' | 'or', parts: Verdict[]): Verdict {
  if (parts.length === 1) return parts[0] as Verdict;
  const level = PRIORITY[join].find((each) => parts.some((part) => part.level === each));
  const unknown = parts.flatMap((part) => part.unknown);
  return {
    level,
    causes: parts.flatMap((part) => (part.level === level ? part.causes : [])),
    unknown: unknown.filter((input, at) => unknown.findIndex((each) => isSameReference(each, input)) === at),
    mayBreach: parts[join === 'and' ? 'every' : 'some']((part) => part.mayBreach),
  };
}

/** Whether an input stands for a field of a device. */
export function readsField(input: Input, field: string, notes: Parameters<typeof gaugeOf>[1]): boolean {
  if (isBatteryLow(input)) return gaugeOf(field, notes) !== undefined;
  // A field such as `units.temperature` holds a unit, and is no failed probe.
  const value = input.isQuantity && own(notes?.metrics, field);
  if (typeof value === 'string' && /units\./i.test(field) && isUnit(value)) return false;
  return isSameText(input.metric, input.isQuantity ? quantityOf(field, notes)?.name : field);
}

/** The values of an input in a device's live state. */
export function samplesIn(
  entry: Pick<DeviceEntry, 'metrics' | 'units' | 'roles' | 'settings'> | undefined,
  input: Input,
  read?: ReadWindow,
): Sample[] {
  if (input.window)
    return (entry ? fieldsOf(entry) : []).flatMap((metric) =>
      readsField(input, metric, entry ?? {}) ? windowSample(metric, input, entry?.metrics[metric] === null, read) : [],
    );
  if (!input.isQuantity) {
    const metric = storedName(input.metric, entry?.metrics);
    if (isEvent(entry, metric)) return [idle(metric)];
    const value = own(entry?.metrics, metric) ?? undefined;
    return value === undefined ? [] : [{ metric, value }];
  }
  return Object.entries(entry?.metrics ?? {}).flatMap(([metric, raw]): Sample[] => {
    if (raw !== null && isBatteryLow(input)) {
      const value = gaugeOf(metric, entry)?.charge(raw);
      return value === undefined ? [] : [{ metric, value, reported: raw }];
    }
    if (typeof raw !== 'number' || isEvent(entry, metric)) return [];
    const quantity = quantityOf(metric, entry);
    const value = quantity?.name === input.metric ? quantity.convert(raw) : undefined;
    if (value !== undefined && input.metric === 'battery' && isFlaggedGood(metric, raw, entry))
      return [{ metric, value: 100, reported: raw }];
    return value === undefined ? [] : [{ metric, value }];
  });
}

/** Like `samplesIn`, for alerts that lack the previous values. Every error code is doubtful, and so is an unavailable probe. */
export function doubtedSamplesIn(
  entry: (Partial<DeviceEntry> & Pick<DeviceEntry, 'metrics'>) | undefined,
  input: Input,
  read?: ReadWindow,
): Sample[] {
  if (input.window) return samplesIn(entry, input, read);
  const failed = Object.entries(entry?.metrics ?? {}).flatMap(([metric, value]): Sample[] =>
    value === null && !isOptional(entry, metric) && !isBatteryLow(input) && readsField(input, metric, entry ?? {})
      ? [{ metric, value: 0, isStale: true, isDoubtful: true }]
      : [],
  );
  const isCode = (metric: string): boolean =>
    isErrorValue(measuredBy(metric, entry), Number(entry?.metrics[metric]), own(entry?.raw, metric));
  return [...samplesIn(entry, input).map((sample) => ({ ...sample, isDoubtful: isCode(sample.metric) })), ...failed];
}
