import { z } from 'zod';
import { duration } from '../../core/command/output.ts';
import { EXIT, fetchFaultOf, LatticeError } from '../../core/errors/index.ts';
import { gatewayRequest } from '../../core/gateway-client/index.ts';
import type { Endpoints } from '../../core/local-mesh/index.ts';
import {
  type ClockStatus,
  clockStatusSchema,
  countedIssueSchema,
  type GatewayStatus,
  gatewayStatusSchema,
  type ShardsView,
  shardsViewSchema,
} from '../../core/protocol/index.ts';

const REQUEST_TIMEOUT_MS = 3_000;

type GatewayEndpoint = Endpoints['gateways'][number];

/** The status of a gateway. Throws UNREACHABLE. */
export async function gatewayStatus(endpoints: Endpoints, gateway: GatewayEndpoint): Promise<GatewayStatus> {
  return known(gateway, gatewayStatusSchema, await getJson(endpoints, `${gateway.http}/status`));
}

/** How the clock of a gateway goes; undefined when it takes no part, as one of an older version. Throws UNREACHABLE, AUTH_FAILED. */
export async function gatewayTime(endpoints: Endpoints, gateway: GatewayEndpoint): Promise<ClockStatus | undefined> {
  const found = await getJson(endpoints, `${gateway.http}/time`, { noneCode: 404 });
  return found === undefined ? undefined : known(gateway, clockStatusSchema, found);
}

/** The map of shards that a gateway goes by; undefined when it takes no part in one. Throws UNREACHABLE, AUTH_FAILED. */
export async function gatewayShards(endpoints: Endpoints, gateway: GatewayEndpoint): Promise<ShardsView | undefined> {
  const found = await getJson(endpoints, `${gateway.http}/shards`, { noneCode: 404 });
  return found === undefined ? undefined : known(gateway, shardsViewSchema, found);
}

/** What a gateway knows of one device; undefined when it knows nothing. Throws UNREACHABLE. */
export async function gatewayDevice(
  endpoints: Endpoints,
  gateway: GatewayEndpoint,
  device: string,
  timeoutMs = REQUEST_TIMEOUT_MS,
): Promise<{ metrics: Record<string, unknown> } | undefined> {
  const url = `${gateway.http}/devices/${endpoints.site}/${device}`;
  const found = await getJson(endpoints, url, { noneCode: 404, timeoutMs: Math.min(timeoutMs, REQUEST_TIMEOUT_MS) });
  return found === undefined ? undefined : z.object({ metrics: z.record(z.string(), z.unknown()) }).parse(found);
}

const liveDeviceSchema = z.object({
  site: z.string(),
  device: z.string(),
  availability: z.string().optional(),
  lastSeenMs: z.number().optional(),
  meta: z.record(z.string(), z.unknown()).optional(),
  metrics: z.record(z.string(), z.unknown()),
  input: z.string().optional(),
  units: z.record(z.string(), z.string()).optional(),
  labels: z.record(z.string(), z.string()).optional(),
  issues: z.array(countedIssueSchema).optional(),
});
export type LiveDevice = z.infer<typeof liveDeviceSchema>;

/** The live state of the whole fleet. Throws UNREACHABLE, AUTH_FAILED. */
export async function gatewayDevices(endpoints: Endpoints, gateway: GatewayEndpoint): Promise<LiveDevice[]> {
  return known(gateway, z.array(liveDeviceSchema), await getJson(endpoints, `${gateway.http}/devices?all=true`));
}

function known<T>({ id }: GatewayEndpoint, schema: z.ZodType<T>, body: unknown): T {
  const { data } = schema.safeParse(body);
  if (data === undefined) throw new LatticeError('UNREACHABLE', `${id} sent an invalid response.`);
  return data;
}

/** GET with the operator's account; undefined for the one status code that stands for "none". */
async function getJson(
  endpoints: Endpoints,
  url: string,
  { noneCode, timeoutMs = REQUEST_TIMEOUT_MS }: { noneCode?: number; timeoutMs?: number } = {},
): Promise<unknown> {
  let status: number | undefined;
  let body: unknown;
  try {
    const response = await gatewayRequest(url, { account: endpoints, timeoutMs });
    status = response.status;
    body = await response.json();
  } catch (cause) {
    throw new LatticeError('UNREACHABLE', `${new URL(url).origin}: ${reasonOf(cause, status, timeoutMs)}.`, { cause });
  }
  if (status === noneCode) return undefined;
  if (status === 401) throw new LatticeError('AUTH_FAILED', `${url} rejected the operator's credentials.`);
  if (status === 429)
    throw new LatticeError('AUTH_THROTTLED', `${url} is throttling logins.`, { exitCode: EXIT.unreachable });
  if (status !== 200) throw new LatticeError('UNREACHABLE', `${url} returned HTTP ${status}.`);
  return body;
}

function reasonOf(error: unknown, status: number | undefined, timeoutMs: number): string {
  if (error instanceof SyntaxError) return `HTTP ${status} response is not JSON`;
  if (error instanceof Error && error.name === 'TimeoutError') return `no response within ${duration(timeoutMs)}`;
  return fetchFaultOf(error);
}
