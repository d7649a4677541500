import { isSameText } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { fieldsOf, isOptional, quantityOf } from '../../../devices/registry/quantity.ts';
import type { Rule } from './rule.ts';
import { keyOf } from './subject.ts';
import { readsField } from './verdict.ts';

/** Whether the rule's condition names the device, as in `temperature@outside`. */
export function refersTo({ condition }: Rule, device: string): boolean {
  return condition.kind === 'threshold' && condition.inputs.some((input) => input.device === device);
}

/** Whether a rule reads the devices that its selector matches. False if every metric names its own device, as in `temperature@outside`. */
export function readsSelected({ condition }: Rule): boolean {
  return condition.kind !== 'threshold' || condition.inputs.some(({ device }) => device === undefined);
}

/** The devices that a rule reads and names exactly, rather than by a wildcard. */
export function namesIn(rule: Rule): string[] {
  const { condition, selector } = rule;
  const selected = selector.devices.filter((name) => !name.includes('*') && !selector.exclude.includes(name));
  const referred = condition.kind === 'threshold' ? condition.inputs.flatMap(({ device }) => device ?? []) : [];
  return [...new Set([...(readsSelected(rule) ? selected : []), ...referred])];
}

/** The fields of a device that a rule reads. `isMonitored` says which ones the anomaly detector covers. */
export function fieldsRead(
  { condition }: Pick<Rule, 'condition'>,
  entry: DeviceEntry,
  isSelected: boolean,
  isMonitored: (field: string) => boolean,
): string[] {
  return (condition.kind === 'threshold' ? fieldsOf(entry) : Object.keys(entry.metrics)).filter((field) => {
    if (condition.kind === 'anomaly')
      return isSelected && isSameText(field, condition.metric ?? field) && isMonitored(field);
    if (condition.kind !== 'threshold') return isSelected;
    return condition.inputs.some(
      (input) => (input.device ? input.device === entry.device : isSelected) && readsField(input, field, entry),
    );
  });
}

/** The quantities that a rule reads from each selected device by a field's name, rather than with `any`. */
export function namedQuantities({ condition }: Rule): string[] {
  const inputs = condition.kind === 'threshold' ? condition.inputs : [];
  return inputs.flatMap(({ metric, device, isQuantity }) =>
    device || isQuantity ? [] : (quantityOf(metric)?.name ?? []),
  );
}

/** A selected device's fields of a quantity that the rule would read, had one of them the name that the rule uses. */
export function fieldsUnread(rule: Rule, entry: DeviceEntry): string[] {
  const read = fieldsRead(rule, entry, true, () => true).flatMap((field) => [
    quantityOf(field),
    quantityOf(field, entry),
  ]);
  const lacking = namedQuantities(rule).filter((name) => !read.some((each) => each?.name === name));
  const numbers = Object.keys(entry.metrics).filter((field) => typeof (entry.metrics[field] ?? 0) === 'number');
  return required(entry, numbers).filter((field) => lacking.includes(quantityOf(field, entry)?.name ?? ''));
}

/**
 * The key of the "no data" alert for a device's field. `Watcher` uses the same key when a single field stops reporting, so it also ends
 * this alert when the field's next value arrives.
 */
export function missingKey({ condition }: Rule, device: string, field: string): string {
  return keyOf({ device, metric: condition.kind === 'threshold' ? field : undefined, isMissing: true });
}

export const required = (entry: DeviceEntry, fields: string[]): string[] =>
  fields.filter((field) => !isOptional(entry, field));
