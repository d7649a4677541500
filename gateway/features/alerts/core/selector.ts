import { type Selector, selects } from '../../../../core/protocol/devices/selector.ts';
import { type DeviceFacts, locationKey, matchesPattern, parseTerm } from '../../../../core/protocol/index.ts';
import type { NameChange, Ref } from '../../../collections/index.ts';
import type { Condition } from './condition.ts';

export { type Selector, selects };

export interface FactSource {
  locationOf(device: string): string | undefined;
  factsOf(device: string): DeviceFacts;
}

/** Like `selects`, but looks up no more of the device than the selector needs. */
export const isSelected = (selector: Selector, device: string, source: FactSource): boolean =>
  selects(selector, device, selector.where ? source.factsOf(device) : { location: source.locationOf(device) });

export const namesOnly = (selector: Selector): Selector => ({ ...selector, locations: [], where: undefined });

export const hasWildcard = ({ devices }: Selector): boolean => devices.some((pattern) => pattern.includes('*'));

/** A selector without duplicates. Without patterns, it has all devices. */
export function selectorOf(lists: { [Key in keyof Selector]?: readonly string[] | undefined }): Selector {
  const distinct = (list: readonly string[] = []): string[] => [...new Set(list)];
  return {
    devices: lists.devices?.length ? distinct(lists.devices) : ['*'],
    exclude: distinct(lists.exclude),
    locations: distinct(lists.locations),
    ...(lists.where?.length && { where: distinct(lists.where) }),
  };
}

/** Identifies a selector, as in `freezer-*,!freezer-9,@Cold%20room,=type%3Dchest`. For a single pattern, it is that pattern. */
export function selectorText({ devices, exclude, locations, where = [] }: Selector): string {
  return [
    ...devices,
    ...exclude.map((pattern) => `!${pattern}`),
    ...locations.map((location) => `@${encodeURIComponent(location)}`),
    ...where.map((term) => `=${encodeURIComponent(term)}`),
  ].join();
}

/** Updates a selector after the device `from` is renamed to `to`. In a merge, `to` stays selected if it was selected before. */
export function movedSelector(given: Selector, from: string, to: string, isMerge = false): Selector {
  const selector = withMovedNameTerms(given, from, to, isMerge);
  const byName = namesOnly(selector);
  const [wasCovered, isCovered] = [selects(byName, from), selects(byName, to)];
  const devices = selector.devices.map((pattern) => (pattern === from ? to : pattern));
  if (wasCovered && !isCovered)
    return { ...selector, devices: [...devices, to], exclude: selector.exclude.filter((pattern) => pattern !== to) };
  const isExcluded = !wasCovered && selector.devices.some((pattern) => matchesPattern(pattern, from));
  const exclude = isExcluded && isCovered && !isMerge ? [...selector.exclude, to] : selector.exclude;
  return { ...selector, devices, exclude };
}

/** A `name!=` term that would drop the renamed device becomes an exclusion, which the device's exact name can override. */
function withMovedNameTerms(given: Selector, from: string, to: string, isMerge: boolean): Selector {
  const refusing = (name: string) => (text: string) => {
    const term = parseTerm(text);
    return term?.key === 'name' && term.isNegated && matchesPattern(term.pattern, name);
  };
  const { where: terms, ...lists } = withMovedTerms(given, { kind: 'device', from, to, isMerge });
  if (terms === undefined) return given;
  // The term of the former name stays, since a repeated move would otherwise take the device for a covered one.
  const kept = given.where?.filter(refusing(from)) ?? [];
  if (kept.length > 0 || !selects(lists, from)) return { ...lists, where: [...new Set([...terms, ...kept])] };
  const { dropping = [], where } = Object.groupBy(terms, (text) => (refusing(to)(text) ? 'dropping' : 'where'));
  const exclude = [...lists.exclude, ...dropping.map((text) => parseTerm(text)!.pattern)];
  return { ...lists, exclude, ...(where && { where }) };
}

export function movedLocations<T extends Selector>(selector: T, change: NameChange): T {
  const { from, to, keepsFrom } = change;
  const moved = (each: string) => (locationKey(each) !== locationKey(from) ? each : keepsFrom ? [each, to] : to);
  return { ...withMovedTerms(selector, change), locations: [...new Set(selector.locations.flatMap(moved))] };
}

/** Makes the terms that matched a former name match the new one. A merge extends no `!=` term, since that would drop further devices. */
export function withMovedTerms<T extends Pick<Selector, 'where'>>(selector: T, change: Omit<NameChange, 'by'>): T {
  const key = change.kind === 'device' ? 'name' : 'location';
  const [from = '', to = ''] = [change.from, change.to].map((name) => (key === 'name' ? name : locationKey(name)));
  const where = selector.where?.flatMap((text) => {
    const term = parseTerm(text);
    if (term?.key !== key || !matchesPattern(term.pattern, from) || matchesPattern(term.pattern, to)) return text;
    if (term.isNegated && change.isMerge) return text;
    const added = `${key}${term.isNegated ? '!' : ''}=${change.to}`;
    return term.pattern === from && !change.keepsFrom ? added : [text, added];
  });
  return where?.join() === selector.where?.join() ? selector : { ...selector, where: [...new Set(where)] };
}

/**
 * Each combination of device, location and metric that a condition reads. An input such as `any temperature` sets `anyOf`, not `metric`.
 */
export function selectedRefs({ devices, exclude, locations, where }: Selector, condition: Condition): Ref[] {
  const places = locations.length > 0 ? locations : [undefined];
  const selected = (metric?: string, anyOf?: string): Ref[] =>
    devices.flatMap((device) =>
      places.map((location) => ({ device, exclude, location, metric, anyOf, ...(where && { where }) })),
    );
  if (condition.kind !== 'threshold') return selected(condition.kind === 'anomaly' ? condition.metric : undefined);
  const refs = condition.inputs.flatMap(({ device, metric: name, isQuantity }) => {
    const [metric, anyOf] = isQuantity ? [undefined, name] : [name];
    return device === undefined ? selected(metric, anyOf) : { device, metric, anyOf };
  });
  return condition.inputs.every(({ device }) => device) ? [...refs, ...selected()] : refs;
}
