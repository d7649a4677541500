import { matches, type Selector, selects } from '../../../../core/protocol/alerts/alert-selection.ts';
import { locationKey } from '../../../../core/protocol/index.ts';
import type { NameChange, Ref } from '../../../collections/index.ts';
import type { Condition } from './condition.ts';

export { matches, type Selector, selects };

/*
 * The devices that a rule covers, as one comma-separated text: patterns, `!exclusions` and percent-encoded `@locations`, such as
 * `freezer-*,fridge,!freezer-9,@Cold%20room`. No name has a comma, so a 0.2.0 gateway, which reads the text as one pattern, matches
 * nothing with it rather than too much.
 */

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

/** Updates a selector after the device `from` is renamed to `to`. In a merge, `to` stays selected if it was selected before. */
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

/**
 * Each combination of device, location and metric that a condition reads. An input such as `any temperature` sets `anyOf`, not `metric`.
 */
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
