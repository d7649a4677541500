import { z } from 'zod';
import { deviceLabelSchema, locationKey, matchesPattern } from '../protocol/index.ts';

/** Limit on each list in a scope, so that the scope fits in an HTTP header. */
const ENTRIES_MAX = 20;
const listOf = (entry: z.ZodString) => z.array(entry).max(ENTRIES_MAX, `must be at most ${ENTRIES_MAX}`);
const patternOf = (what: string) =>
  z.string().regex(/^[\w.*-]{1,64}$/, `must be a ${what} name, in which * stands for any text`);

/**
 * The devices that a user may see: this site's devices that are in one of `locations` or whose current name matches `devices`, and all
 * devices of connected sites that match `sites`. The schema is strict, so that a node denies a login rather than ignore an unknown key.
 */
export const scopeSchema = z
  .strictObject({
    locations: listOf(deviceLabelSchema.shape.location.unwrap().min(1, 'must not be empty')).default([]),
    devices: listOf(patternOf('device')).default([]),
    sites: listOf(patternOf('site')).exactOptional(),
  })
  .meta({ id: 'Scope' });
export type Scope = z.infer<typeof scopeSchema>;

/**
 * How a route treats a user who is limited to some devices.
 * `open`: allowed, since the route reveals nothing about devices.
 * `device`: the one device that the request names is checked before the handler runs.
 * `filter`: the handler omits hidden devices, using `sees`.
 * `refuse` (the default): the request is denied.
 */
export type ScopeRule = 'open' | 'device' | 'filter' | 'refuse';

export function admitsScope(rule: ScopeRule = 'refuse'): boolean {
  return rule !== 'refuse';
}

const pair = z.tuple([z.string(), z.string()]);

/** The site data needed to decide which devices and metrics a user may see. Renamed devices are listed under their current names. */
export const scopeFactsSchema = z.object({
  locations: z.array(pair).describe('Device and location.'),
  formulas: z
    .array(z.tuple([z.string(), z.string(), z.array(pair)]))
    .describe(
      "Device, metric, and the devices and metrics that a present or past formula for it reads. In a profile's, the device is `*`.",
    ),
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
 * Returns the predicate for which devices and metrics a user may see. A computed metric is hidden if its formula reads a hidden device,
 * directly or indirectly. Without `facts`, a scoped user sees nothing. Do not mutate `facts` afterwards, since its index is cached.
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
      const slash = key.indexOf('/');
      const shared = inputs
        .get(`*${key.slice(slash)}`)
        ?.map(([of, read]) => [of === '*' ? key.slice(0, slash) : of, read] as const);
      for (const input of [...(inputs.get(key) ?? []), ...(shared ?? [])]) {
        if (!covers(input[0])) return false;
        reached.add(input.join('/').normalize());
      }
    }
    return true;
  };
}

/**
 * Whether a user may see all devices of a site. A hub grants access to a connected site as a unit, since that site chooses its device names
 * and locations and could make them match any scope. `sites` never matches `ownSite`, where `visibility` decides for each device.
 */
export function seesSite(scope: Scope | undefined, site: string, ownSite: string): boolean {
  return scope === undefined || (site !== ownSite && (scope.sites ?? []).some((each) => matchesPattern(each, site)));
}

function indexOf(facts: ScopeFacts): Index {
  const index: Index = { locations: new Map(), inputs: new Map() };
  for (const [device, location] of facts.locations) index.locations.set(device, locationKey(location));
  for (const [device, metric, read] of facts.formulas)
    index.inputs.getOrInsertComputed(`${device}/${metric.normalize()}`, () => []).push(...read);
  indexes.set(facts, index);
  return index;
}

type Access = { role: string; scope?: Scope | undefined } | undefined;

export function sameAccess(one: Access, other: Access): boolean {
  return one?.role === other?.role && JSON.stringify(one?.scope) === JSON.stringify(other?.scope);
}

/** Describes the devices that a scope lets a user see, such as `devices in Greenhouse or named fan-*`. */
export function scopeText(scope: Scope | undefined): string {
  if (scope === undefined) return 'all devices';
  const terms = [...scope.locations.map((each) => `in ${each}`), ...scope.devices.map((each) => `named ${each}`)];
  const own = terms.length === 0 ? '' : `devices ${terms.join(' or ')}`;
  if (!scope.sites?.length) return own || 'no devices';
  return `all devices at ${scope.sites.join(' or ')}${own && `, and this site's ${own}`}`;
}
