import { type Scope, scopeSchema, scopeText } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { nearNames } from '../../../core/history/index.ts';
import { SITES } from '../../../core/operations/sites.ts';
import { TOTALS } from '../../../core/operations/totals.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';

export interface ScopeOptions {
  location?: string[] | undefined;
  device?: string[] | undefined;
  site?: string[] | undefined;
}

/** Builds a user's scope from --location, --device and --site. Undefined if none was given. Throws USAGE for an invalid value. */
export function scopeOf({ location, device, site }: ScopeOptions): Scope | undefined {
  if (location === undefined && device === undefined && site === undefined) return undefined;
  const { data, error } = scopeSchema.safeParse({ locations: location, devices: device, ...(site && { sites: site }) });
  const issue = error?.issues[0];
  if (issue) throw new LatticeError('USAGE', `--${String(issue.path[0]).slice(0, -1)} ${issue.message}.`);
  return data;
}

/** Describes a user's role and the devices that they may see, such as `staff, devices in Greenhouse`. */
export function accessText({ role, scope }: { role: string; scope?: Scope | undefined }): string {
  return scope ? `${role}, ${scopeText(scope)}` : role;
}

/** Warns of each location that no device has and each unknown site, since it may be misspelled. Says nothing without a gateway. */
export async function warnOfLocations(endpoints: Endpoints, scope: Scope | undefined): Promise<void> {
  if (scope?.sites?.includes(endpoints.site))
    io().stderr.write(`Warning: --site covers only connected sites. For all of ${endpoints.site}, use --device '*'.\n`);
  for (const site of scope?.sites?.filter((each) => each !== endpoints.site && !each.includes('*')) ?? []) {
    const list = await callGateways(endpoints, SITES.list, { query: { query: site } }).catch(() => undefined);
    if (list?.sites.every(({ name }) => name !== site))
      io().stderr.write(`Warning: This hub has no site named ${site}; \`lattice hub sites\` lists them.\n`);
  }
  if (!scope?.locations.length) return;
  const known = await callGateways(endpoints, TOTALS.locations).catch(() => undefined);
  if (known === undefined) return;
  for (const location of scope.locations) {
    if (known.some((each) => each.localeCompare(location, 'en', { sensitivity: 'accent' }) === 0)) continue;
    const near = nearNames(location, known, false);
    io().stderr.write(`Warning: No device has the location ${location}; \`lattice device set\` sets one.${near}\n`);
  }
}
