import { resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import {
  type Call,
  callGateways,
  type Input,
  type Operation,
  siteRequest,
} from '../../core/clients/gateway-client/index.ts';
import { DEVICE_VIEW, type Device } from '../../core/operations/device-view.ts';
import { loadEndpoints } from '../../core/site/local-mesh/endpoints.ts';

const PROBE_TIMEOUT_MS = 3_000;

/** Like `callSite`, for a read that may take long on a large fleet, so that its timeout cannot tell whether a gateway hangs. */
export async function readView<Op extends Operation>({ data }: { data: string }, op: Op, call: Call<Op>) {
  const endpoints = loadEndpoints(resolve(data));
  let { gateways } = endpoints;
  while (gateways.length > 1) {
    const at = await quickest(gateways);
    try {
      return await callGateways(endpoints, op, { ...call, at });
    } catch (error) {
      if (!['UNREACHABLE', 'SETTINGS_NOT_LOADED'].includes(codeOf(error) ?? '')) throw error;
      gateways = gateways.filter((each) => each !== at);
    }
  }
  return callGateways({ ...endpoints, gateways }, op, call);
}

/** The first gateway to respond. Rejects with UNREACHABLE or VERSION_MISMATCH. */
function quickest<Gateway extends { http: string }>(gateways: readonly Gateway[]): Promise<Gateway> {
  const probes = gateways.map((at) => siteRequest(at.http, '/health', { timeoutMs: PROBE_TIMEOUT_MS }).then(() => at));
  return Promise.any(probes).catch(({ errors }: AggregateError) => {
    throw (
      errors.find((each) => each instanceof LatticeError) ?? new LatticeError('UNREACHABLE', 'No gateway responded.')
    );
  });
}

/** Every device of the site that has reported or has a login, by default without its values. */
export async function allDevices(
  options: { data: string },
  query: Input<typeof DEVICE_VIEW.page, 'query'> = {},
): Promise<Device[]> {
  const call = { query: { all: 'true', brief: 'true', imported: 'omit', ...query } } as const;
  return (await readView(options, DEVICE_VIEW.page, call)).devices;
}

export function printOtherSites(names: string[]): void {
  for (const name of names)
    io().stderr.write(`Devices of the site ${name} report here. To see them, use --site ${name}.\n`);
}
