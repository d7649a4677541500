import { resolve } from 'node:path';
import { io } from '../../core/command/io.ts';
import { callGateways } from '../../core/gateway-client/index.ts';
import { loadEndpoints } from '../../core/local-mesh/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';

/** Names the other sites whose devices report here, as over a bridge. Prints nothing if no gateway can list them. */
export async function pointToOtherSites({ data, site }: { data: string; site?: string | undefined }): Promise<void> {
  const endpoints = loadEndpoints(resolve(data));
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, DEVICES.otherSites, { at }));
  printOtherSites((await Promise.any(requests).catch(() => [])).filter((name) => name !== site));
}

export function printOtherSites(names: string[]): void {
  for (const name of names)
    io().stderr.write(`Devices of the site ${name} report here. To see them, use --site ${name}.\n`);
}
