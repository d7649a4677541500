import { resolve } from 'node:path';
import { z } from 'zod';
import {
  type Call,
  callGateways,
  findAtGateways,
  gatewayRequest,
  type Operation,
} from '../../core/gateway-client/index.ts';
import type { Liveness, SilenceLimit } from '../../core/liveness/index.ts';
import { type Endpoints, loadEndpoints } from '../../core/local-mesh/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { GATEWAY, QUICK_READ } from '../../core/operations/gateway.ts';
import { countedIssueSchema, metricSettingSchema } from '../../core/protocol/index.ts';

const LIST_TIMEOUT_MS = 60_000;

type Gateway = Endpoints['gateways'][number];

export function callSite<Op extends Operation>({ data }: { data: string }, op: Op, call?: Call<Op>) {
  return callGateways(loadEndpoints(resolve(data)), op, call);
}

export const gatewayStatus = (endpoints: Endpoints, at: Gateway) => callGateways(endpoints, GATEWAY.status, { at });
/** Undefined if the gateway does not synchronize its clock. */
export const gatewayTime = (endpoints: Endpoints, at: Gateway) => findAtGateways(endpoints, GATEWAY.time, { at });
/** Undefined if the gateway's shards are static. */
export const gatewayShards = (endpoints: Endpoints, at: Gateway) => findAtGateways(endpoints, GATEWAY.shards, { at });

const liveDeviceSchema = z.object({
  site: z.string(),
  device: z.string(),
  availability: z.string().optional(),
  lastSeenMs: z.number().optional(),
  liveness: z.custom<Liveness>().optional(),
  overdue: z.array(z.string()).optional(),
  silence: z.custom<SilenceLimit>().optional(),
  meta: z.record(z.string(), z.unknown()).optional(),
  metrics: z.record(z.string(), z.unknown()),
  route: z.object({ from: z.string(), to: z.string(), named: z.string() }).optional(),
  input: z.string().optional(),
  units: z.record(z.string(), z.string()).optional(),
  labels: z.record(z.string(), z.string()).optional(),
  roles: z.record(z.string(), z.string()).optional(),
  issues: z.array(countedIssueSchema).optional(),
  settings: z.record(z.string(), metricSettingSchema).optional(),
});
export type LiveDevice = z.infer<typeof liveDeviceSchema>;

/** The live state of the whole fleet, or only of one device. Rejects if the gateway does not respond. */
export async function gatewayDevices(endpoints: Endpoints, at: Gateway, device?: string): Promise<LiveDevice[]> {
  // A large fleet takes long to list, so a quick request first finds out whether the gateway hangs.
  await (await gatewayRequest(new URL(GATEWAY.health.path, at.http), QUICK_READ)).arrayBuffer();
  return callGateways(
    endpoints,
    { ...DEVICES.list, response: z.array(liveDeviceSchema) },
    { at, query: { all: true, only: device && `${endpoints.site}/${device}` }, timeoutMs: LIST_TIMEOUT_MS },
  );
}
