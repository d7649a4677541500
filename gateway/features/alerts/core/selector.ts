import { locationKey } from '../../../../core/protocol/index.ts';
import type { NameChange, Ref } from '../../../collections/index.ts';
import type { Condition } from './condition.ts';

/*
 * The devices that a rule covers, as one comma-separated text: patterns, `!exclusions` and percent-encoded `@locations`, such as
 * `freezer-*,fridge,!freezer-9,@Cold%20room`. No name has a comma, so a 0.2.0 gateway, which reads the text as one pattern, matches
 * nothing with it rather than too much.
 */

export interface Selector {
  /** Name patterns, of which one must match. */
  devices: string[];
  exclude: string[];
  /** If there are any, the device must also be in one of them. Case is ignored. */
  locations: string[];
}

export function selectorText(selector: { [Key in keyof Selector]?: readonly string[] | undefined }): string {
  const { devices = [], exclude = [], locations = [] } = selector;
  const places = locations.map((location) => `@${encodeURIComponent(location)}`);
  const terms = [...(devices.length === 0 ? ['*'] : devices), ...exclude.map((pattern) => `!${pattern}`), ...places];
  return [...new Set(terms)].join(',');
}

export function parseSelector(text: string): Selector {
  const terms = text.split(',');
  const marked = (mark: string): string[] => terms.flatMap((term) => (term.startsWith(mark) ? term.slice(1) : []));
  const devices = terms.filter((term) => !/^[!@]/.test(term));
  return { devices, exclude: marked('!'), locations: marked('@').map(decodeURIComponent) };
}

/** An exact name in `devices` overrides an exclusion that has a wildcard. */
export function selects({ devices, exclude, locations }: Selector, name: string, location?: string): boolean {
  if (!devices.some((pattern) => matches(pattern, name))) return false;
  if (devices.includes(name) ? exclude.includes(name) : exclude.some((pattern) => matches(pattern, name))) return false;
  return locations.length === 0 || locations.some((each) => locationKey(each) === locationKey(location ?? ''));
}

/** The selector that treats `to` as this one treated `from`. In a merge, `to` never loses its coverage. */
export function movedSelector(selector: Selector, from: string, to: string, isMerge = false): Selector {
  const byName = { ...selector, locations: [] };
  const [wasCovered, isCovered] = [selects(byName, from), selects(byName, to)];
  const devices = selector.devices.map((pattern) => (pattern === from ? to : pattern));
  if (wasCovered && !isCovered)
    return { ...selector, devices: [...devices, to], exclude: selector.exclude.filter((pattern) => pattern !== to) };
  const isExcluded = !wasCovered && selector.devices.some((pattern) => matches(pattern, from));
  const exclude = isExcluded && isCovered && !isMerge ? [...selector.exclude, to] : selector.exclude;
  return { ...selector, devices, exclude };
}

export function movedLocations<T extends Selector>(selector: T, { from, to, keepsFrom }: NameChange): T {
  const moved = (each: string) => (locationKey(each) !== locationKey(from) ? each : keepsFrom ? [each, to] : to);
  return { ...selector, locations: [...new Set(selector.locations.flatMap(moved))] };
}

/** Each combination of device, location and metric that a condition reads. A quantity is no metric's name. */
export function selectedRefs({ devices, exclude, locations }: Selector, condition: Condition): Ref[] {
  const places = locations.length > 0 ? locations : [undefined];
  const selected = (metric?: string, anyOf?: string): Ref[] =>
    devices.flatMap((device) => places.map((location) => ({ device, exclude, location, metric, anyOf })));
  if (condition.kind !== 'threshold') return selected(condition.kind === 'anomaly' ? condition.metric : undefined);
  const refs = condition.inputs.flatMap(({ device, metric: name, isQuantity }) => {
    const [metric, anyOf] = isQuantity ? [undefined, name] : [name];
    return device === undefined ? selected(metric, anyOf) : { device, metric, anyOf };
  });
  return condition.inputs.every(({ device }) => device) ? [...refs, ...selected()] : refs;
}

/** `*` matches any characters. Linear, unlike a regular expression with many wildcards. */
export function matches(pattern: string, name: string): boolean {
  if (pattern === '*') return true;
  if (!pattern.includes('*')) return pattern === name;
  const [head = '', ...parts] = pattern.split('*');
  const tail = parts.pop() ?? '';
  if (!name.startsWith(head)) return false;
  let at = head.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - at >= tail.length && name.endsWith(tail);
}
