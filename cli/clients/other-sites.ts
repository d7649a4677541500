import { resolve } from 'node:path';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { printOtherSites } from './device-view.ts';

/** Names the other sites whose devices report here, as over a bridge. Prints nothing if no gateway can list them. */
export async function pointToOtherSites({ data, site }: { data: string; site?: string | undefined }): Promise<void> {
  const endpoints = loadEndpoints(resolve(data));
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, DEVICES.otherSites, { at }));
  printOtherSites((await Promise.any(requests).catch(() => [])).filter((name) => name !== site));
}
