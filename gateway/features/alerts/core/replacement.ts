import { referencesOf } from '../../../../core/protocol/expression/index.ts';
import { isSameText, storedName } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { own, quantityOf } from '../../../devices/registry/quantity.ts';
import type { FieldChanges } from '../../../edits/index.ts';
import { required } from './coverage.ts';
import type { Observation } from './machine.ts';
import { isAboutDevices, type Rule } from './rule.ts';
import { subjectOf } from './subject.ts';
import { type Input, isBatteryLow } from './threshold.ts';
import { readsField } from './verdict.ts';

/* Finds the metrics that a rule loses when one sensor replaces another. */

/** The placeholder metric name for an anomaly rule that watches all metrics rather than a named one. */
export const ANY_METRIC = '*';

const hasValue = (entry: DeviceEntry | undefined, field: string): boolean =>
  (own(entry?.metrics, storedName(field, entry?.metrics)) ?? null) !== null;

/** Compares a sensor with its successor. Formulas pass to the successor, so a computed field is lost only if one of its inputs is. */
export function fieldChanges(old: DeviceEntry, successor: DeviceEntry | undefined): FieldChanges {
  const absent = Object.keys(old.metrics).filter((field) => !hasValue(successor, field));
  const inputs = new Map<string, string[]>();
  for (const field of absent) {
    const formula = own(old.settings, field)?.formula;
    if (formula === undefined) continue;
    const references = referencesOf(formula).filter(({ device = old.device }) => device === old.device);
    inputs.set(
      field,
      references.map(({ metric }) => storedName(metric, old.metrics)),
    );
  }
  const missing = new Set(absent.filter((field) => !inputs.has(field)));
  // The loop also visits the fields that it adds, and so follows a chain of formulas.
  for (const input of missing) for (const [field, read] of inputs) if (read.includes(input)) missing.add(field);
  const lost = required(old, [...missing]);
  const present = Object.keys(successor?.metrics ?? {}).filter((field) => hasValue(successor, field));
  const measured = new Set(present.map((field) => quantityOf(field, successor)?.name));
  const quantities = new Set(lost.flatMap((field) => quantityOf(field, old)?.name ?? []));
  return { lost, present, lostQuantities: [...quantities].filter((name) => !measured.has(name)) };
}

/** What a rule reads from a device. `battery low` is left out, since a replacement may have no battery. */
function inputsFrom({ condition }: Rule, device: string, isSelected = true): Input[] {
  if (condition.kind === 'anomaly') return isSelected ? [{ metric: condition.metric ?? ANY_METRIC }] : [];
  const inputs = condition.kind === 'threshold' ? condition.inputs : [];
  return inputs.filter((input) => !isBatteryLow(input) && (input.device ? input.device === device : isSelected));
}

/** The rule's metrics that the old sensor had and its successor lacks. `isMonitored` says which fields the anomaly detector covers. */
export function metricsLost(
  rule: Rule,
  old: { device: string; isSelected: boolean },
  { lost, present, lostQuantities }: FieldChanges,
  isMonitored: (field: string) => boolean,
): string[] {
  const fields = rule.condition.kind === 'anomaly' ? lost.filter(isMonitored) : lost;
  const isLost = ({ metric, isQuantity }: Input): boolean =>
    metric === ANY_METRIC
      ? fields.length > 0 && !present.some(isMonitored)
      : (isQuantity ? lostQuantities : fields).some((name) => isSameText(name, metric));
  const inputs = inputsFrom(rule, old.device, old.isSelected);
  return [...new Set(inputs.filter(isLost).map(({ metric }) => metric))];
}

/** Whether a device has a value for each of these metrics of a rule. `read` lists the device's fields that the rule reads. */
export function supplies(rule: Rule, entry: DeviceEntry, read: readonly string[], metrics: readonly string[]): boolean {
  const fields = read.filter((field) => hasValue(entry, field));
  const inputs = inputsFrom(rule, entry.device).filter(({ metric }) => metrics.includes(metric));
  const isSupplied = (input: Input): boolean =>
    fields.some((field) => input.metric === ANY_METRIC || readsField(input, field, entry));
  return inputs.length > 0 && inputs.every(isSupplied);
}

/**
 * Editing a rule discards the reports about it, and later readings repeat them. No reading shows that a device was moved or replaced, so
 * this returns a new breach for each such report, unless the edit has dealt with its cause.
 */
export function breachesAfterEdit(
  rule: Rule,
  discarded: readonly Pick<Observation, 'device' | 'noData'>[],
  atMs: number,
): Observation[] {
  return discarded.flatMap(({ device, noData }): Observation[] => {
    if (noData === undefined || !isAboutDevices(rule.condition)) return [];
    if (noData.cause === 'moved')
      return noData.selection === rule.selection ? [{ device, level: 'breach', atMs, noData }] : [];
    const metrics = inputsFrom(rule, subjectOf(device).device)
      .map(({ metric }) => metric)
      .filter((metric) => noData.metrics?.some((lost) => isSameText(lost, metric)));
    return metrics.length === 0
      ? []
      : [{ device, level: 'breach', atMs, noData: { ...noData, metrics: [...new Set(metrics)] } }];
  });
}
