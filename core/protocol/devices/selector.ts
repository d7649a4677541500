/* The one way to name a set of devices. This file does not import zod, so that the console's browser code can use it. */
import { type Amount, amountAs, amountOf } from '../amounts.ts';
import { locationKey } from '../locations.ts';
import { matchesPattern } from '../name-pattern.ts';

/** The most devices in one request of a bulk change. */
export const BATCH_ROWS_MAX = 500;

/** Values by lower-case key, such as `{ type: 'freezer', max: '-15' }`. */
export type Attributes = Record<string, string>;

/** What a selector can know of a device, apart from its name. */
export interface DeviceFacts {
  /** The location that an operator has set. */
  location?: string | undefined;
  /** The location that the device declares. */
  area?: string | undefined;
  model?: string | undefined;
  firmware?: string | undefined;
  attributes?: Attributes | undefined;
}

export interface Selector {
  /** Name patterns, of which one must match. */
  devices: string[];
  exclude: string[];
  /** If this list is not empty, the device must also be in one of these locations. Case is ignored. */
  locations: string[];
  /** Terms such as `type=freezer` and `firmware!=1.2.*`. */
  where?: readonly string[] | undefined;
}

/** `never`: has sent no reading. `alarm`: has a firing alert, whatever its other state. */
export const DEVICE_STATES = ['online', 'silent', 'offline', 'away', 'never', 'alarm'] as const;

/** The keys of a term that are not attributes. */
export const BUILT_IN_KEYS = ['name', 'location', 'model', 'firmware'];
/** Neither selectable nor attributes: the other columns of a device list or a file of logins. */
export const OTHER_KEYS = ['device', 'kind', 'label', 'site', 'state', 'battery', 'password'];
const TERM = /^\s*([\p{L}][\p{L}\p{N}_]*)\s*(!?)=(?!=)\s*(.*?)\s*$/su;

export interface Term {
  key: string;
  isNegated: boolean;
  /** In the form in which values are compared. */
  pattern: string;
  /** Set if the value is a number with a unit, which also matches the same amount in other spellings and units. */
  amount?: Amount;
}

export function parseTerm(text: string): Term | undefined {
  const [, key, not, value = ''] = TERM.exec(text) ?? [];
  if (key === undefined) return undefined;
  const pattern = locationKey(key) === 'name' ? value : locationKey(value);
  const amount = BUILT_IN_KEYS.includes(locationKey(key)) ? undefined : amountOf(value);
  return { key: locationKey(key), isNegated: not === '!', pattern, ...(amount?.symbol && { amount }) };
}

/** Why a term is refused, if it is. No device has one of `OTHER_KEYS`, so `state!=online` would match them all. */
export function termFault(text: string): string | undefined {
  const key = parseTerm(text)?.key;
  if (key === undefined) return 'Write KEY=VALUE or KEY!=VALUE, such as type=freezer or "location=Store 01".';
  return OTHER_KEYS.includes(key) ? `Select by ${BUILT_IN_KEYS.join(', ')} or an attribute, not by ${key}.` : undefined;
}

/** Splits typed text such as `location=Store 01 type=freezer` before each key. Text before the first key is returned as a part too. */
export function splitTerms(text: string): string[] {
  const parts = text.split(/(?<=[\s,])(?=\p{L}[\p{L}\p{N}_]* ?!?=)/u);
  return parts
    .map((part) =>
      part
        .replace(/,? *$/, '')
        .trim()
        .replace(/=\s*"(.*)"$/s, '=$1'),
    )
    .filter(Boolean);
}

/** The value of a key, or '' if the device has none. */
export function factOf(key: string, name: string, facts: DeviceFacts = {}): string {
  if (key === 'name') return name;
  if (key === 'location') return facts.location ?? facts.area?.trim() ?? '';
  if (key === 'model' || key === 'firmware') return facts[key] ?? '';
  return facts.attributes !== undefined && Object.hasOwn(facts.attributes, key)
    ? (facts.attributes[key] as string)
    : '';
}

const parsed = new WeakMap<readonly string[], (Term | undefined)[]>();

/**
 * A device must match one `=` term of each key, and no `!=` term. Case is ignored, except in names. `*` stands for any text; `key=*` asks for
 * any value, and `key=` for none.
 */
export function matchesWhere(where: readonly string[] | undefined, name: string, facts?: DeviceFacts): boolean {
  if (where === undefined || where.length === 0) return true;
  const terms = parsed.get(where) ?? where.map(parseTerm);
  parsed.set(where, terms);
  const holds = ({ key, pattern, amount }: Term): boolean => {
    const value = factOf(key, name, facts);
    const own = amount && amountOf(value);
    if (amount && own?.symbol && amountAs(amount, own.symbol) === own.value) return true;
    return value === '' ? pattern === '' : matchesPattern(pattern, key === 'name' ? value : locationKey(value));
  };
  return terms.every(
    (term) =>
      term !== undefined &&
      (term.isNegated ? !holds(term) : terms.some((each) => each?.key === term.key && !each.isNegated && holds(each))),
  );
}

/** An exact name in `devices` overrides an exclusion that has a wildcard. */
export function selects({ devices, exclude, locations, where }: Selector, name: string, facts?: DeviceFacts): boolean {
  if (!devices.some((pattern) => matchesPattern(pattern, name))) return false;
  if (devices.includes(name) ? exclude.includes(name) : exclude.some((pattern) => matchesPattern(pattern, name)))
    return false;
  if (locations.length > 0 && !locations.some((each) => locationKey(each) === locationKey(facts?.location ?? '')))
    return false;
  return matchesWhere(where, name, facts);
}
