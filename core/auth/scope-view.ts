import type { AccountDirectory } from './account-directory.ts';
import type { AccountRecord } from './account-record.ts';
import { type Scope, type Sees, scopeFactsSchema, seesSite, visibility } from './scope.ts';

/**
 * The pseudo-account whose record holds device locations, formulas and renames, which brokers and stores need to enforce user scopes.
 * Gateways publish this data as a removed account, so that it is signed, replicated and cached like any account record. No real account's
 * name begins with `$`.
 */
export const FACTS_ACCOUNT = '$scope-facts';

export interface ScopeView {
  sees: Sees;
  hasSites: boolean;
  seesSite(site: string, ownSite: string): boolean;
  /** Maps the name that a device uses in its MQTT topics to its current name. The two differ after a rename. */
  nameOf(own: string): string;
  /** The device's computed metrics whose formulas read a device outside the scope. */
  hiddenMetrics(device: string): readonly string[];
  /** The visible devices that have a location. */
  located: readonly string[];
}

const views = new WeakMap<Scope, { record: AccountRecord; view: ScopeView | undefined }>();

/** What a user with this scope may see, computed from the FACTS_ACCOUNT record. Undefined if that record is missing or invalid. */
export function scopeViewOf({ records }: Pick<AccountDirectory, 'records'>, scope: Scope): ScopeView | undefined {
  const record = records.get(FACTS_ACCOUNT);
  if (record === undefined) return undefined;
  if (views.get(scope)?.record !== record) views.set(scope, { record, view: buildView(record, scope) });
  return views.get(scope)?.view;
}

function buildView(record: AccountRecord, scope: Scope): ScopeView | undefined {
  const facts = scopeFactsSchema.safeParse(record['facts']).data;
  if (facts === undefined) return undefined;
  const sees = visibility(scope, facts);
  const names = new Map(facts.renamed);
  const sites = new Set(facts.sites);
  const hidden = new Map<string, string[]>();
  const ofProfiles = [...new Set(facts.formulas.flatMap(([device, metric]) => (device === '*' ? metric : [])))];
  for (const [device, metric] of facts.formulas)
    if (sees(device) && !sees(device, metric)) hidden.set(device, [...(hidden.get(device) ?? []), metric]);
  return {
    sees,
    hasSites: scope.sites !== undefined,
    seesSite: (site, ownSite) => sites.has(site) && seesSite(scope, site, ownSite),
    nameOf: (own) => names.get(own) ?? own,
    hiddenMetrics: (device) => [
      ...(hidden.get(device) ?? []),
      ...ofProfiles.filter((metric) => sees(device) && !sees(device, metric)),
    ],
    located: facts.locations.flatMap(([device]) => (sees(device) ? device : [])),
  };
}
