import { parseDuration } from '../../base/time/duration.ts';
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

const WINDOWED =
  /^\s*(abs\()?(change|mean)\((any \w+|`[^`]*`|[\p{L}\d_.]+), *([^(),]+)\)\)?\s*([<>]=?)\s*(-?[^\s()]*)\s*$/u;

/** The conditions over a window that have a sentence, and its words. */
export const TRENDS = {
  rise: 'rising by',
  fall: 'falling by',
  move: 'rising or falling by',
  meanAbove: 'on average above',
  meanBelow: 'on average below',
};

export interface Trend {
  kind: keyof typeof TRENDS;
  /** As COMPARISON captures them. The value of a fall is positive. */
  subject: string;
  value: string;
  span: string;
}

export function trendOf(when: string): Trend | undefined {
  const [, isAbsolute, fn, name = '', span = '', operator = '', value = ''] = WINDOWED.exec(when) ?? [];
  const [subject, isAbove] = [name.replace(/^`|`$/g, '"'), operator === '>'];
  if (operator.length !== 1 || !(parseDuration(span) > 0) || !/^(?:-?[\d.]*(?:e[+-]?\d+)?|@.*)$/.test(value))
    return undefined;
  if (fn === 'mean')
    return isAbsolute ? undefined : { kind: isAbove ? 'meanAbove' : 'meanBelow', subject, value, span };
  if (isAbove ? value.startsWith('-') : isAbsolute || !/^(?:-|0?$)/.test(value)) return undefined;
  return { kind: isAbsolute ? 'move' : isAbove ? 'rise' : 'fall', subject, value: value.replace(/^-/, ''), span };
}

export function trendText({ kind, subject, value, span }: Trend): string {
  const name = /^(?:any \w+|\p{L}[\p{L}\d_]*(?:\.[\p{L}\d_]+)*)$/u.test(subject) ? subject : `\`${unquoted(subject)}\``;
  if (kind === 'meanAbove' || kind === 'meanBelow')
    return `mean(${name}, ${span}) ${kind === 'meanAbove' ? '>' : '<'} ${value}`;
  const [change, size] = [`change(${name}, ${span})`, value.replace(/^-/, '')];
  return kind === 'fall'
    ? `${change} < ${size && `-${size}`}`
    : `${kind === 'move' ? `abs(${change})` : change} > ${size}`;
}

/** A window's length in the largest unit that gives it exactly, such as "90 min". */
export function spanText(ms: number): string {
  const unit = ['d', 'h', 'min'].find((each) => ms % parseDuration(`1${each}`) === 0) ?? 's';
  return `${ms / parseDuration(`1${unit}`)} ${unit}`;
}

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
    const trend = trendOf(part);
    if (trend?.value) {
      const [{ label, unit }, isMean] = [wordingOf(unquoted(trend.subject)), trend.kind.startsWith('mean')];
      const limit = trend.value.startsWith('@')
        ? `its own ${trend.value.slice(1)}`
        : amountIn(isMean ? unit : unit.difference, +trend.value);
      const span = spanText(parseDuration(trend.span));
      return `${label} ${withVerb(TRENDS[trend.kind])} ${isMean ? `${limit} over` : `more than ${limit} in`} ${span}`;
    }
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
