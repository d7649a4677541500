import { resolve } from 'node:path';
import { LatticeError } from '../../core/errors/index.ts';
import { callGateways, type Input } from '../../core/gateway-client/index.ts';
import { gatewayWarnings } from '../../core/gateway-client/warnings.ts';
import { type Endpoints, loadEndpoints } from '../../core/local-mesh/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { EDITS } from '../../core/operations/edits.ts';
import { QUICK_READ } from '../../core/operations/gateway.ts';
import { USES } from '../../core/operations/uses.ts';

/** The edit log of the first gateway that responds; undefined if none does. */
export function listedEdits(endpoints: Endpoints) {
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, EDITS.list, { at }));
  return Promise.any(requests).catch(() => undefined);
}

/** The present names of renamed devices, by their original names. Empty if no gateway responds. */
export async function renamedDevices(endpoints: Endpoints): Promise<Map<string, string>> {
  return new Map((await listedEdits(endpoints))?.renamed);
}

/** The name in a device's login and topics, which a rename does not change. Warns if no device has the name, unless it may be new. */
export async function ownName(
  { data, site }: { data: string; site?: string | undefined },
  name: string,
  isNew = false,
): Promise<string> {
  try {
    const endpoints = loadEndpoints(resolve(data));
    const params = { site: site ?? endpoints.site, device: name };
    const ask = (at: { http: string }) => callGateways(endpoints, DEVICES.name, { at, params });
    const warning = endpoints.gateways[0] && `No gateway responded; assuming that ${name} was not renamed.`;
    // Only a network failure gives an error with a `cause`. Gateways of 0.3.0 respond, but offer only the list of renames.
    const unchecked = ({ errors }: AggregateError) =>
      errors.every(({ cause }) => cause) ? { ownName: name, warning } : undefined;
    const found = isNew ? undefined : await Promise.any(endpoints.gateways.map(ask)).catch(unchecked);
    if (found?.warning) gatewayWarnings.report?.(found.warning);
    if (found !== undefined || params.site !== endpoints.site) return found?.ownName ?? name;
    const renamed = await renamedDevices(endpoints);
    const own = ownNameIn(renamed, name);
    if (isNew && renamed.has(own))
      gatewayWarnings.report?.(`Readings sent as ${own} are stored under ${renamed.get(own)}.`);
    return own;
  } catch (error) {
    // A command that was given a broker needs no data folder.
    if (error instanceof LatticeError) return name;
    throw error;
  }
}

/**
 * Warns of the rules and other records that a change would leave with nothing to refer to. The change must also work without a gateway, or
 * with an older one.
 */
export async function warnOfUses({ data }: { data: string }, query: Input<typeof USES.find, 'query'>): Promise<void> {
  const endpoints = loadEndpoints(resolve(data));
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, USES.find, { at, query, ...QUICK_READ }));
  const found = await Promise.any(requests).catch(() => undefined);
  if (found?.warning) gatewayWarnings.report?.(found.warning);
}

export function ownNameIn(renamed: ReadonlyMap<string, string>, name: string): string {
  return [...renamed].find(([, present]) => present === name)?.[0] ?? name;
}
