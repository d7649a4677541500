import { z } from 'zod';
import { getOrCreate } from '../collections/index.ts';
import { deviceLabelSchema, locationKey, matchesPattern } from '../protocol/index.ts';

/** Limit on each list in a scope, so that the scope fits in an HTTP header. */
const ENTRIES_MAX = 20;
const listOf = (entry: z.ZodString) => z.array(entry).max(ENTRIES_MAX, `must be at most ${ENTRIES_MAX}`);
const patternOf = (what: string) =>
  z.string().regex(/^[\w.*-]{1,64}$/, `must be a ${what} name, in which * stands for any text`);

/**
 * The devices that a user may see: those of the own site that are in one of the locations or whose present name matches a
 * pattern, and all devices of the connected sites that match `sites`. It is strict, so that a node denies the login of a user
 * whose scope has a key that it does not know. For the same reason, `sites` has no default.
 */
export const scopeSchema = z.strictObject({
  locations: listOf(deviceLabelSchema.shape.location.unwrap().min(1, 'must not be empty')).default([]),
  devices: listOf(patternOf('device')).default([]),
  sites: listOf(patternOf('site')).exactOptional(),
});
export type Scope = z.infer<typeof scopeSchema>;

/**
 * How a route treats a user with a scope. `open`: it says nothing about devices. `device`: it is about the one device in its
 * request, which is checked before the handler runs. `filter`: the handler applies `sees`. No rule is the same as `refuse`.
 */
export type ScopeRule = 'open' | 'device' | 'filter' | 'refuse';

export function admitsScope(rule: ScopeRule = 'refuse'): boolean {
  return rule !== 'refuse';
}

const pair = z.tuple([z.string(), z.string()]);

/** The state of a site on which visibility depends. Devices go by their present names. */
export const scopeFactsSchema = z.object({
  locations: z.array(pair).describe('Device and location.'),
  formulas: z
    .array(z.tuple([z.string(), z.string(), z.array(pair)]))
    .describe('Device, metric, and the devices and metrics that a present or past formula for it reads.'),
  renamed: z.array(pair).describe("The name in a device's topics, and its present name."),
  sites: z.array(z.string()).optional().describe("A hub's sites. Any other site tag belongs to its own devices."),
});
export type ScopeFacts = z.infer<typeof scopeFactsSchema>;

/** Whether a user may see a device of the own site or, with `metric`, that metric of it. */
export type Sees = (device: string, metric?: string) => boolean;

interface Index {
  locations: Map<string, string>;
  /** The devices and metrics that each computed metric's formulas read, by `DEVICE/METRIC`. */
  inputs: Map<string, [string, string][]>;
}
const indexes = new WeakMap<ScopeFacts, Index>();

/**
 * Decides what a user may see, on every path. A computed metric is hidden if any formula behind it reads a hidden device.
 * Until the facts are loaded, a scope shows nothing. `facts` must not be changed afterwards.
 */
export function visibility(scope: Scope | undefined, facts: ScopeFacts | undefined): Sees {
  if (scope === undefined || facts === undefined) return () => scope === undefined;
  const { locations, inputs } = indexes.get(facts) ?? indexOf(facts);
  const places = new Set<string | undefined>(scope.locations.map(locationKey));
  const covers = (device: string): boolean =>
    places.has(locations.get(device)) || scope.devices.some((pattern) => matchesPattern(pattern, device));
  return (device, metric) => {
    if (!covers(device)) return false;
    if (metric === undefined || inputs.size === 0) return true;
    // A stored field with one of these suffixes holds values of the same metric.
    const reached = new Set([`${device}/${metric.replace(/(~raw|_text)$/, '').normalize()}`]);
    for (const key of reached) {
      for (const input of inputs.get(key) ?? []) {
        if (!covers(input[0])) return false;
        reached.add(input.join('/').normalize());
      }
    }
    return true;
  };
}

/**
 * Whether a user may see the whole of a site. A connected site is visible whole or not at all, since it chooses its own device
 * names and locations. No pattern covers the own site: there, `visibility` decides by device.
 */
export function seesSite(scope: Scope | undefined, site: string, ownSite: string): boolean {
  return scope === undefined || (site !== ownSite && (scope.sites ?? []).some((each) => matchesPattern(each, site)));
}

function indexOf(facts: ScopeFacts): Index {
  const index: Index = { locations: new Map(), inputs: new Map() };
  for (const [device, location] of facts.locations) index.locations.set(device, locationKey(location));
  for (const [device, metric, read] of facts.formulas)
    getOrCreate(index.inputs, `${device}/${metric.normalize()}`, () => []).push(...read);
  indexes.set(facts, index);
  return index;
}

type Access = { role: string; scope?: Scope | undefined } | undefined;

export function sameAccess(one: Access, other: Access): boolean {
  return one?.role === other?.role && JSON.stringify(one?.scope) === JSON.stringify(other?.scope);
}

/** Such as `devices in Greenhouse or named fan-*`. */
export function scopeText(scope: Scope | undefined): string {
  if (scope === undefined) return 'all devices';
  const terms = [...scope.locations.map((each) => `in ${each}`), ...scope.devices.map((each) => `named ${each}`)];
  const own = terms.length === 0 ? '' : `devices ${terms.join(' or ')}`;
  if (!scope.sites?.length) return own || 'no devices';
  return `all devices at ${scope.sites.join(' or ')}${own && `, and this site's ${own}`}`;
}
