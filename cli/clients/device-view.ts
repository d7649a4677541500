import { resolve } from 'node:path';
import { codeOf, LatticeError } from '../../core/errors/index.ts';
import { type Call, callGateways, type Input, type Operation, send } from '../../core/gateway-client/index.ts';
import { loadEndpoints } from '../../core/local-mesh/endpoints.ts';
import type { Device } from '../../core/operations/device-view.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { GATEWAY, QUICK_READ } from '../../core/operations/gateway.ts';

/** Like `callSite`, for a read that may take long on a large fleet, so that its timeout cannot tell whether a gateway hangs. */
export async function readView<Op extends Operation>({ data }: { data: string }, op: Op, call: Call<Op>) {
  const endpoints = loadEndpoints(resolve(data));
  let { gateways } = endpoints;
  while (gateways.length > 1) {
    const probes = gateways.map((at) => send(endpoints, at, GATEWAY.health, QUICK_READ).then(() => at));
    const at = await Promise.any(probes).catch(() => undefined);
    if (at === undefined) throw new LatticeError('UNREACHABLE', 'No gateway responded.');
    try {
      return await callGateways(endpoints, op, { ...call, at });
    } catch (error) {
      if (!['UNREACHABLE', 'SETTINGS_NOT_LOADED'].includes(codeOf(error) ?? '')) throw error;
      gateways = gateways.filter((each) => each !== at);
    }
  }
  return callGateways({ ...endpoints, gateways }, op, call);
}

/** Every device of the site that has reported or has a login, by default without its values. */
export async function allDevices(
  options: { data: string },
  query: Input<typeof DEVICES.page, 'query'> = {},
): Promise<Device[]> {
  const call = { query: { all: 'true', brief: 'true', imported: 'omit', ...query } } as const;
  return (await readView(options, DEVICES.page, call)).devices;
}
