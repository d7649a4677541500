import { resolve } from 'node:path';
import { assertName } from '../../../core/accounts/index.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { answerOf, gatewayRequest } from '../../../core/gateway-client/index.ts';
import { type Endpoints, loadEndpoints } from '../../../core/local-mesh/index.ts';
import { type DeviceLabel, deviceLabelSchema, deviceLabelsSchema } from '../../../core/protocol/index.ts';
import type { AccountOptions } from '../../clients/account-admin.ts';
import { askGateways } from '../../clients/ask-gateways.ts';

/** Labels need a quorum, and a list of devices should not wait for one. */
const READ_TIMEOUT_MS = 3_000;

export async function deviceSet(device: string, options: AccountOptions & DeviceLabel): Promise<number> {
  assertName(device);
  const { label, location } = options;
  if ((label ?? location) === undefined) throw new LatticeError('USAGE', 'Give --label, --location or both.');
  const issue = deviceLabelSchema.safeParse({ label, location }).error?.issues[0];
  if (issue !== undefined) throw new LatticeError('USAGE', `--${issue.path.join()} ${issue.message}.`);
  const endpoints = loadEndpoints(resolve(options.data));
  const response = await askGateways(endpoints, `/devices/${endpoints.site}/${device}/label`, { label, location });
  const set = deviceLabelSchema.loose().parse(response);
  const text = `${device}\n  Label       ${set.label ?? '-'}\n  Location    ${set.location ?? '-'}`;
  process.stdout.write(`${options.json ? JSON.stringify(set) : text}\n`);
  return EXIT.ok;
}

/** Adds each device's label and location, or warns that they are not available. */
export async function withLabels<T extends { device: string }>(
  endpoints: Endpoints,
  devices: Promise<T[]>,
): Promise<(T & DeviceLabel)[]> {
  const requests = endpoints.gateways.map(async ({ http }) => {
    const response = await gatewayRequest(`${http}/device-labels`, { account: endpoints, timeoutMs: READ_TIMEOUT_MS });
    return new Map(deviceLabelsSchema.parse(await answerOf(response, false)).labels);
  });
  const [list, labels] = await Promise.all([devices, Promise.any(requests).catch(() => undefined)]);
  if (labels === undefined)
    process.stderr.write('Labels and locations are not shown: they need a quorum of gateways.\n');
  return list.map((each) => ({ ...each, ...labels?.get(each.device) }));
}
