import { resolve } from 'node:path';
import { type Call, callGateways, type Operation } from '../../core/clients/gateway-client/index.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import { type Endpoints, loadEndpoints } from '../../core/site/local-mesh/index.ts';

type Gateway = Endpoints['gateways'][number];

export function callSite<Op extends Operation>({ data }: { data: string }, op: Op, call?: Call<Op>) {
  return callGateways(loadEndpoints(resolve(data)), op, call);
}

export const gatewayStatus = (endpoints: Endpoints, at: Gateway) => callGateways(endpoints, GATEWAY.status, { at });
export const gatewayTime = (endpoints: Endpoints, at: Gateway) => callGateways(endpoints, GATEWAY.time, { at });
export const gatewayShards = (endpoints: Endpoints, at: Gateway) => callGateways(endpoints, GATEWAY.shards, { at });
