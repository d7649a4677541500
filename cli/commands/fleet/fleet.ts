import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { callGateways, findAtGateways, type Input } from '../../../core/clients/gateway-client/index.ts';
import { FLEET } from '../../../core/operations/desired-state.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { parsedValue } from '../../arguments/value.ts';
import { warnOfRefusals } from '../shadow/refusals.ts';

type Settings = Input<typeof FLEET.change, 'body'>['changes'][number]['settings'];

export interface FleetOptions {
  data: string;
  json: boolean;
  /** Default: the data folder's site. */
  site?: string[];
}

/** Changes settings at all of the sites or at none. `pairs` alternate DEVICE/SETTING and a value; null deletes the setting. */
export async function fleetSet({ data, json, site }: FleetOptions, pairs: string[]): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const devices = settingsByDevice(pairs);
  const changes = (site ?? [endpoints.site]).flatMap((name) =>
    [...devices].map(([device, settings]) => ({ site: name, device, settings })),
  );
  const rolledOut = await callGateways(endpoints, FLEET.change, { body: { changes } });
  const { pendingSites } = rolledOut;
  print(json, rolledOut, () => [
    ...rolledOut.devices.map((each) => `${each.site}/${each.device}: desired version ${each.version}.`),
    ...pendingSites.map((name) => `${name} has not confirmed yet; it gets the change when it can be reached.`),
  ]);
  // Match results to patches by position, since a renamed device comes back under its current name. The results repeat the order of
  // `devices` once per site.
  const patches = [...devices.values()];
  const reports = await Promise.all(
    rolledOut.devices.map((one, at) => warnOfRefusals({ data }, one, patches[at % patches.length]!)),
  );
  return reports.some((report) => report?.isRefused) ? EXIT.failed : EXIT.ok;
}

/** Exit code 1 if a site has no desired settings for the device. */
export async function fleetGet({ data, json, site }: FleetOptions, device: string): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  let code: number = EXIT.ok;
  for (const name of site ?? [endpoints.site]) {
    const desired = await findAtGateways(endpoints, FLEET.desired, { params: { site: name, device } });
    if (desired === undefined) code = EXIT.failed;
    const told = desired === undefined ? 'no desired settings' : JSON.stringify(desired);
    print(json, { site: name, device, desired: desired ?? null }, () => [`${name}/${device}  ${told}`]);
  }
  return code;
}

/** Exit code 1 while a site is unreachable or a change is in doubt. */
export async function fleetStatus({ data, json }: FleetOptions): Promise<number> {
  const status = await callGateways(loadEndpoints(resolve(data)), FLEET.status);
  const { sites, pending, decision } = status;
  print(json, status, () => [
    table(
      ['SITE', 'STATE', ''],
      sites.map((each) => [each.site, each.isReachable ? 'reachable' : 'UNREACHABLE', each.reason ?? '']),
    ),
    '',
    pending.length === 0
      ? `No pending transactions. Commit decisions: ${decision}.`
      : table(
          ['TRANSACTION', 'STATE', 'SITES', 'PENDING AT'],
          pending.map(({ id, state, participants, heldAt }) => [id, state, participants.join(), heldAt.join()]),
        ),
  ]);
  const isHealthy = sites.every(({ isReachable }) => isReachable) && pending.every(({ state }) => state !== 'inDoubt');
  return isHealthy ? EXIT.ok : EXIT.failed;
}

function settingsByDevice(pairs: string[]): Map<string, Settings> {
  if (pairs.length === 0 || pairs.length % 2 !== 0) {
    throw new LatticeError('USAGE', 'Keys and values come in pairs: DEVICE/SETTING VALUE.');
  }
  const devices = new Map<string, Settings>();
  for (let at = 0; at < pairs.length; at += 2) {
    const [key, text] = pairs.slice(at, at + 2) as [string, string];
    const slash = key.indexOf('/');
    if (slash <= 0 || slash === key.length - 1) throw new LatticeError('USAGE', `"${key}" is not DEVICE/SETTING.`);
    const device = key.slice(0, slash);
    devices.set(device, { ...devices.get(device), [key.slice(slash + 1)]: parsedValue(text) });
  }
  return devices;
}

function print(isJson: boolean, value: unknown, text: () => string[]): void {
  io().stdout.write(`${isJson ? JSON.stringify(value) : text().join('\n')}\n`);
}
