import type { DisplayUnit, UnitSystem } from './display.ts';

/* Turns a rule's condition, such as `temperature > 8`, into a sentence for the web console and for notifications. */

export const RELATIONS = {
  '<': 'below',
  '<=': 'at or below',
  '>': 'above',
  '>=': 'at or above',
  '==': '',
  '!=': 'not',
};
/** Captures the subject, the operator and the value, which may be incomplete. */
export const COMPARISON = /^\s*(any \w+|"[^"]*"|[^\s<>=!"'`()@+*^]+)\s*([<>]=?|[=!]=)\s*("[^"]*"?|[^\s()]*)\s*$/;

export interface Wording {
  label: string;
  unit: DisplayUnit;
  /** The words for false and true, such as closed and open, if the metric is a state. */
  words?: readonly string[] | undefined;
}

/** 0 or 1 for the ways to write false and true; otherwise -1. */
export const stateIndex = (value: string): number =>
  [/^(?:0|false|off)$/i, /^(?:1|true|on)$/i].findIndex((pattern) => pattern.test(value));

/** A limit that is a device's attribute, such as `@max`. */
export const OWN_LIMIT = /^@(\p{L}[\p{L}\p{N}_]*)$/u;

export const unquoted = (text: string): string => text.replaceAll('"', '');

export const amountIn = ({ field, symbol }: DisplayUnit['difference'], stored: number): string =>
  `${field(stored)} ${symbol}`.trimEnd();

/** Such as "Temperature is above 46.4 °F and Door is open". Undefined for a formula, which is shown as written. */
export function conditionText(
  when: string,
  wordingOf: (subject: string) => Wording,
  withVerb = (relation: string): string => `is ${relation}`,
): string | undefined {
  const parts = when.split(/( and | or )/).map((part, at, all) => {
    if (at % 2 === 1) return part;
    const [, subject, operator = '', value = ''] = COMPARISON.exec(part) ?? [];
    // In a condition with `and` or `or`, a subject such as `a-b` is arithmetic rather than a metric's name, so it counts as a formula.
    if (subject === undefined || value === '' || (all.length > 1 && /[-/%]/.test(subject))) return undefined;
    const { label, unit, words } = wordingOf(unquoted(subject));
    const own = /[<>]/.test(operator) && OWN_LIMIT.test(value) ? `its own ${value.slice(1)}` : undefined;
    const word = words?.[stateIndex(value)] ?? (Number.isFinite(+value) ? amountIn(unit, +value) : own);
    if (word === undefined && /[<>@]/.test(operator + value)) return undefined;
    const relation = RELATIONS[operator as keyof typeof RELATIONS];
    return `${label} ${withVerb(relation).trimEnd()} ${word ?? unquoted(value)}`;
  });
  return parts.includes(undefined) ? undefined : parts.join('');
}

/** Appends "in metric units" to a formula for a reader of US units, since its thresholds are not converted. */
export const asWritten = (when: string, units: UnitSystem): string =>
  units === 'us' && /[<>].*\d[^%]*$/.test(when) ? `${when}, in metric units` : when;
