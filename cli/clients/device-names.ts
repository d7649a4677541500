import { resolve } from 'node:path';
import { LatticeError } from '../../core/base/errors/index.ts';
import { callGateways, type Input, raceGateways } from '../../core/clients/gateway-client/index.ts';
import { gatewayWarnings } from '../../core/clients/gateway-client/warnings.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { EDITS } from '../../core/operations/edits.ts';
import { QUICK_READ } from '../../core/operations/gateway.ts';
import { USES } from '../../core/operations/uses.ts';
import { type Endpoints, loadEndpoints } from '../../core/site/local-mesh/index.ts';

/** The present names of renamed devices, by their original names. Empty if no gateway responds. */
export async function renamedDevices(
  endpoints: Endpoints,
  limit?: { timeoutMs: number },
): Promise<Map<string, string>> {
  return new Map((await raceGateways(endpoints, EDITS.list, limit))?.renamed);
}

/**
 * Resolves `name` to the device's original name, which its login and topics keep after a rename. Warns if no device is called `name`,
 * unless `isNew` says that the caller may be creating the device.
 */
export async function ownName(
  { data, site }: { data: string; site?: string | undefined },
  name: string,
  isNew = false,
): Promise<string> {
  try {
    const endpoints = loadEndpoints(resolve(data));
    const params = { site: site ?? endpoints.site, device: name };
    const ask = (at: { http: string }) => callGateways(endpoints, DEVICES.name, { at, params });
    if (!isNew) {
      const found = await Promise.any(endpoints.gateways.map(ask)).catch(({ errors }: AggregateError) => {
        // Only a failure of the network has a `cause`.
        const isDown = errors.length > 0 && errors.every(({ cause }) => cause);
        return { ownName: name, warning: isDown && `No gateway responded; assuming that ${name} was not renamed.` };
      });
      if (found.warning) gatewayWarnings.report?.(found.warning);
      return found.ownName;
    }
    if (params.site !== endpoints.site) return name;
    const renamed = await renamedDevices(endpoints);
    const own = ownNameIn(renamed, name);
    if (renamed.has(own)) gatewayWarnings.report?.(`Readings sent as ${own} are stored under ${renamed.get(own)}.`);
    return own;
  } catch (error) {
    // A command that was given a broker needs no data folder.
    if (error instanceof LatticeError) return name;
    throw error;
  }
}

/**
 * Warns about rules and other records whose references the caller's change would break. Failed requests are ignored, so that the change
 * also works when the gateways are down.
 */
export async function warnOfUses({ data }: { data: string }, query: Input<typeof USES.find, 'query'>): Promise<void> {
  const found = await raceGateways(loadEndpoints(resolve(data)), USES.find, { query, ...QUICK_READ });
  if (found?.warning) gatewayWarnings.report?.(found.warning);
}

export function ownNameIn(renamed: ReadonlyMap<string, string>, name: string): string {
  return [...renamed].find(([, present]) => present === name)?.[0] ?? name;
}
