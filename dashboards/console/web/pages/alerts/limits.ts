import { amountAs } from '../../../../../core/protocol/amounts.ts';
import { amountIn, unquoted } from '../../../../../core/protocol/units/conditions.ts';
import type { DisplayUnit } from '../../../../../core/protocol/units/display.ts';
import { conversionFor, mapLimits } from '../../../../../core/protocol/units/limits.ts';

/* Converts the limits in an alert condition, such as the 30 in `temperature > 30`, between the stored units and the viewer's units. */

type UnitOf = (metric: string, device?: string) => DisplayUnit;

const SUBJECT = /(?<=(?:^|[(&|]|\b(?:and|or|not) )\s*)((any \w+|"[^"]*"|[\w.-]+)(?:@([\w.-]+))?\s*(?:[<>]=?|[=!]=)\s*)/;
const STATE = new RegExp(SUBJECT.source + /("[^"]*"|\p{L}+)(?=$|[\s)&|])/u.source, 'giu');
const DECIMAL_COMMA = /(?<=[<>=]\s*[-−]?\d+),(?=\d\d?(?![\d.,]))/g;

/** `temperature > 30` becomes `temperature > 86 °F`. */
export const shownLimits = (when: string, unitOf: UnitOf): string =>
  mapLimits(when, ({ value, symbol, role, attribute }) => {
    const shown = role && conversionFor(unitOf(role.subject.metric, role.subject.device), role);
    return shown && !symbol && !attribute ? amountIn(shown, value) : undefined;
  });

/**
 * The inverse of `shownLimits`. Throws if a limit that needs converting lacks its unit: a bare number could be in the viewer's US units, or
 * be a metric value copied from the documentation. Any other unit than the shown one is left to the gateway.
 */
export const storedLimits = (text: string, unitOf: UnitOf): string =>
  mapLimits(text.replace(DECIMAL_COMMA, '.'), ({ value, symbol, role, attribute }) => {
    if (role === undefined || attribute !== undefined) return undefined;
    const unit = unitOf(role.subject.metric, role.subject.device);
    const shown = conversionFor(unit, role);
    if (symbol === undefined && shown)
      throw new Error(`Write the limit with its unit, as in ${value} ${shown.symbol}.`);
    if (symbol === unit.symbol && unit.show(1) === 1) return value;
    const isShown = shown && amountAs({ value: 1, symbol }, shown.symbol) === 1;
    return isShown ? shown.store(value) : undefined;
  });

/**
 * Replaces a state's display word with its boolean: `contact == open` becomes `contact == false`. Readings hold the boolean, so the word
 * would never match. `wordsOf` returns a metric's words for false and true, in that order.
 */
export const storedStates = (text: string, wordsOf: (metric: string, device?: string) => readonly string[]): string =>
  text.replace(STATE, (all, start, metric, device, word) => {
    const at = wordsOf(unquoted(metric), device).findIndex(
      (each) => each.toLowerCase() === unquoted(word).toLowerCase(),
    );
    return at < 0 ? all : `${start}${at === 1}`;
  });
