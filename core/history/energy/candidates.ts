/* Finds the metrics that look like meters. The web console imports this file too, so it must run in a browser. */
import { unitFactor } from '../costs/prices.ts';
import { KW_PER_UNIT, ROLE_UNITS, type Role } from '../meters.ts';

const UNITS = ['kWh', 'Wh', 'MWh', 'W', 'kW', 'm³', 'L', 'gal', 'ft³'];
/** The first role that matches a meter's names and suits its unit is suggested. */
const HINTS: Record<Role, RegExp> = {
  gas: /\bgas/i,
  water: /water(?! ?heat)|irrigation|\blit(?:re|er)s?\b|gallon/i,
  discharge: /discharg|batter.*\b(?:out|export)/i,
  charge: /batter/i,
  export: /export|return|feed.?in/i,
  solar: /solar|\bpv|inverter|yield/i,
  grid: /grid|\bmain|import|utility/i,
  consumer: /^/,
};
/** Without a unit, a metric looks like a meter if its name has one of `METER_WORDS` and none of `OTHER_WORDS`. */
const METER_WORDS =
  /energy|power|electric|consum|produc|generat|\b(?:k?wh?|watts?|water|gas|meter|total|usage|import|export|deliver|return|yield|solar|pv|grid|(?:dis)?charged?|volume|lit(?:re|er)s?|gallons?|ct)(?:ed)?\b/i;
const OTHER_WORDS =
  /temp|time|volt|factor|reactive|apparent|level|leak|alarm|pressure|resist|flow|price|cost|fail|outage|\b(?:tx|id|raw|rate|state|status|mode|limit)\b/i;

const wordsOf = (name: string): string => name.replace(/(?<=[a-z]{2})(?=[A-Z])|\P{L}+/gu, ' ');

export const suitsRole = (unit: string, role: Role): boolean =>
  ROLE_UNITS[role].some((each) => unitFactor(KW_PER_UNIT.has(unit) ? 'kWh' : unit, each));

/** The units to offer for a meter that has none. */
export const unitsOfRole = (role: Role): string[] => UNITS.filter((unit) => suitsRole(unit, role));

/** The likely role of a numeric metric, or undefined if it does not look like a meter. */
export function suggestedRole(device: string, metric: string, unit: string, isCounter: boolean): Role | undefined {
  const words = wordsOf(metric);
  if (!unit && !isCounter && (!METER_WORDS.test(words) || OTHER_WORDS.test(words))) return undefined;
  const roles = (Object.keys(HINTS) as Role[]).filter((role) => !unit || suitsRole(unit, role));
  return roles.find((role) => HINTS[role].test(`${wordsOf(device)} ${words}`)) ?? roles.at(-1);
}
