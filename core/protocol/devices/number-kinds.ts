import type { FieldRole } from '../payload/types.ts';
import { unitInName } from '../unit-names.ts';
import { rolesOf } from './field-kinds.ts';

/**
 * What a numeric metric's values mean. `total` only rises, apart from resets. `daily` is a total that restarts each day. `net` is a
 * total that may fall. `amount` is what was consumed in one interval. A `measurement` has no consumption.
 */
export const NUMBER_KINDS = ['total', 'daily', 'net', 'amount', 'measurement'] as const;
export type NumberKind = (typeof NUMBER_KINDS)[number];

/** The kinds that a user can set. */
export const METRIC_KINDS = [...NUMBER_KINDS, 'event'] as const;

export const isNumberKind = (text: unknown): text is NumberKind => NUMBER_KINDS.includes(text as NumberKind);

/** Whether a fall of this kind of number is a reset, which is what Prometheus and Home Assistant mean by a counter. */
export const isRising = (kind: NumberKind): boolean => kind === 'total' || kind === 'daily';

/** The kind of a metric that is known to be a counter. */
export const counterKindOf = (name: string): NumberKind => (/today|daily/i.test(name) ? 'daily' : 'total');

/** The kind that the user has set, or else the one that the device declares. */
export function statedKindOf(
  name: string,
  { kind, counter }: { kind?: NumberKind | 'event' | undefined; counter?: boolean | undefined } = {},
  declared?: FieldRole,
): NumberKind | undefined {
  if (kind !== undefined) return kind === 'event' ? 'measurement' : kind;
  if (counter !== undefined) return counter ? counterKindOf(name) : 'measurement';
  // Home Assistant's state class `total` is decoded as `net`, but devices also use that class for daily counters, such as today's solar
  // yield. So a `net` metric counts as `daily` if its name contains "today" or "daily", and not "net".
  if (declared === 'counter' || (declared === 'net' && counterKindOf(name) === 'daily' && !/net/i.test(name)))
    return counterKindOf(name);
  return isNumberKind(declared) ? declared : undefined;
}

const METER_UNIT = /^(?:[kMG]?W\.?h|k?varh|[MG]J|(?:m|ft)\^?[3³]|ccf)$/i;
/** Units of a tank's content as often as of a meter's total. */
const LIQUID_UNIT = /^(?:m?l|lit(?:er|re)s?|gal(?:lons?)?)$/i;
const METERED = /total|meter|consum|used|usage|today|daily|cumul/i;
/** Words for a content, a setting, a statistic or a past period. */
const NOT_METERED =
  /(?:^|[^a-z])(?:yesterday|tomorrow|last|prev(?:ious)?|history|date|period|interval|delta|hour(?:ly)?|\d+(?:h|min)|avg|average|min|max|target|limit|forecast|remaining|left|available|stored|capacity|level|tank|soc|battery(?=_k?_?wh|$))(?![a-z])/;

function isMetered(name: string, unit: string): boolean {
  if (!METER_UNIT.test(unit) && !(LIQUID_UNIT.test(unit) && METERED.test(name))) return false;
  return !NOT_METERED.test(name.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase());
}

/** The kind that a metric's name and unit suggest. */
export function guessedKindOf(name: string, unit: string = unitInName(name) ?? ''): NumberKind {
  return rolesOf({ [name]: 0 })[name] === 'counter' || isMetered(name, unit) ? counterKindOf(name) : 'measurement';
}

export const wordsIn = (name: string): string => name.replace(/(?<=[a-z])(?=[A-Z]|meter)|\P{L}+/gu, ' ');

/** The medium that a meter's name suggests; undefined if it has both or neither. */
export function mediumIn(name: string): 'water' | 'gas' | undefined {
  const [isWater, isGas] = [/\b(?:water|irrigation)\b/i, /\bgas\b/i].map((word) => word.test(wordsIn(name)));
  return isWater === isGas ? undefined : isWater ? 'water' : 'gas';
}
