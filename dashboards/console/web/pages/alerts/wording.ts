import type { DeviceFacts } from '../../../../../core/protocol/devices/selector.ts';
import {
  COMPARISON,
  conditionText,
  trendOf,
  unquoted,
  type Wording,
} from '../../../../../core/protocol/units/conditions.ts';
import { CELSIUS } from '../../../../../core/protocol/units/display.ts';
import { metricLabel, stateWord } from '../../../../../core/protocol/wording/words.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { useAlerts } from '../../alerts.tsx';
import { statesIn } from '../../components/pickers.tsx';
import { display, labelIn, unitIn } from '../../units.ts';

export function useRuleLabel(): (name: string) => string {
  const rules = useAlerts().data?.rules;
  return (name) => rules?.find((rule) => rule.name === name)?.label ?? name;
}

/** The rows that a rule's device patterns may cover. */
export function rowsFor(devices: readonly string[] | undefined, rows: readonly DeviceRow[]): readonly DeviceRow[] {
  return !devices?.length || devices.join().includes('*') ? rows : rows.filter(({ id }) => devices.includes(id));
}

/**
 * Returns a metric's label, its display unit and, for a two-state metric, the words for false and true. Each falls back to a generic one if
 * the devices in `rows` differ: for example, `true` may mean open on one device and closed on another.
 */
export function wordingOf(subject: string, rows: readonly DeviceRow[]): Wording {
  const metric = subject.replace(/^any /, '');
  if (metric !== subject) return { label: `Any ${metricLabel(metric).toLowerCase()}`, unit: display(metric) };
  const having = rows.filter(({ values }) => Object.hasOwn(values, metric));
  const shared = (read: (row: DeviceRow) => string | undefined): string | undefined =>
    new Set(having.map(read)).size === 1 ? read(having[0]!) : undefined;
  const word = (isOn: boolean) => shared((row) => stateWord(metric, isOn, statesIn(row, metric))) ?? String(isOn);
  const isState = having.some((row) => typeof row.values[metric] === 'boolean' || statesIn(row, metric));
  const unit = shared((row) => unitIn(row, metric)?.replace(CELSIUS, '°C'));
  const isSubtraction = having.length === 0 && metric.includes('-');
  return {
    label: shared((row) => labelIn(row, metric)) ?? metricLabel(metric),
    unit: isSubtraction ? display('') : display(metric, unit),
    words: isState ? [false, true].map(word) : undefined,
  };
}

export const sentenceOf = (when: string, rows: readonly DeviceRow[]): string | undefined =>
  conditionText(when, (subject) => wordingOf(subject, rows));

/**
 * The display unit of a condition's hysteresis, taken from the metric in its first `<` or `>` comparison. If that compares a formula
 * instead of a metric, the hysteresis is not converted to the viewer's units.
 */
export function marginUnitOf(when: string, rows: readonly DeviceRow[]) {
  const first = when.split(/ and | or /).find((part) => /[<>]/.test(part)) ?? '';
  return wordingOf(unquoted(trendOf(first)?.subject ?? COMPARISON.exec(first)?.[1] ?? ''), rows).unit.difference;
}

export const factsIn = ({ location, area, model, firmware, attributes }: DeviceRow): DeviceFacts => ({
  location,
  area: area ?? undefined,
  model: model && model !== 'unknown' ? model : undefined,
  firmware,
  attributes,
});
