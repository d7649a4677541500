import { resolve } from 'node:path';
import { LatticeError } from '../../core/errors/index.ts';
import { callGateways } from '../../core/gateway-client/index.ts';
import { type Endpoints, loadEndpoints } from '../../core/local-mesh/index.ts';
import { EDITS } from '../../core/operations/edits.ts';

/** The edit log of the first gateway that responds; undefined if none does. */
export function listedEdits(endpoints: Endpoints) {
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, EDITS.list, { at }));
  return Promise.any(requests).catch(() => undefined);
}

/** The present names of renamed devices, by their original names. Empty if no gateway responds. */
export async function renamedDevices(endpoints: Endpoints): Promise<Map<string, string>> {
  return new Map((await listedEdits(endpoints))?.renamed);
}

/** The name in a device's login and topics, which a rename does not change. */
export async function ownName(
  { data, site }: { data: string; site?: string | undefined },
  name: string,
): Promise<string> {
  try {
    const endpoints = loadEndpoints(resolve(data));
    return site === undefined || site === endpoints.site ? ownNameIn(await renamedDevices(endpoints), name) : name;
  } catch (error) {
    // A command that was given a broker needs no data folder.
    if (error instanceof LatticeError) return name;
    throw error;
  }
}

export function ownNameIn(renamed: ReadonlyMap<string, string>, name: string): string {
  return [...renamed].find(([, present]) => present === name)?.[0] ?? name;
}
