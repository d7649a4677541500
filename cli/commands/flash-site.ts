import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { DAY_MS } from '../../core/base/time/index.ts';
import { hostOf, isLoopback, tlsUrl, withHost } from '../../core/net/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { ENROLMENT } from '../../core/operations/enrolment.ts';
import { TOKENS } from '../../core/operations/tokens.ts';
import { USERS } from '../../core/operations/users.ts';
import { type DeviceLabel, deviceLabelSchema } from '../../core/protocol/index.ts';
import { isContext } from '../../core/site/local-mesh/contexts.ts';
import { apiUrls, loadEndpoints } from '../../core/site/local-mesh/index.ts';
import type { FlashOptions } from '../../firmware-shim/flash/flash.ts';
import { namesOf } from '../../firmware-shim/flash/settings.ts';
import { ownNameIn, renamedDevices } from '../clients/device-names.ts';
import { callSite } from '../clients/gateway-api.ts';

type Options = FlashOptions & DeviceLabel & { fleet?: string; maxDevices?: number; ttl?: number };

/** Runs `write`, with what a card needs from the running site: a fleet's enrolment token, or the label and location of its devices. */
export async function flashAtSite(
  options: Options,
  write: (options: FlashOptions) => Promise<number>,
): Promise<number> {
  const { label, location, count, fleet } = options;
  const endpoints = loadEndpoints(resolve(options.data));
  const issue = deviceLabelSchema.safeParse({ label, location }).error?.issues[0];
  if (issue !== undefined) throw new LatticeError('USAGE', `--${issue.path.join()} ${issue.message}.`);
  if (label !== undefined && count > 1) throw new LatticeError('USAGE', '--label is for one card; omit --count.');
  if ((options.site ?? endpoints.site) !== endpoints.site)
    throw new LatticeError('USAGE', `--fleet, --label and --location work only for the site ${endpoints.site}.`);
  if (fleet !== undefined) return flashFleet({ ...options, fleet }, apiUrls(endpoints), write);
  // Finds a site that is down before a card is written.
  if (!options.dryRun) await callSite(options, DEVICES.otherSites);
  const exitCode = await write(options);
  for (const device of options.dryRun ? [] : namesOf(options)) {
    const params = { site: endpoints.site, device: options.presentName ?? device };
    await callSite(options, DEVICES.label, { params, query: { isNew: 'true' }, body: { label, location } });
  }
  return exitCode;
}

async function flashFleet(
  options: Options & { fleet: string },
  gatewayUrls: string[],
  write: (options: FlashOptions) => Promise<number>,
): Promise<number> {
  const { fleet, location, count, maxDevices: devicesMax = Math.max(25, count), ttl: ttlMs = 30 * DAY_MS } = options;
  if (devicesMax < count) throw new LatticeError('USAGE', '--max-devices is less than --count.');
  if (ttlMs > 365 * DAY_MS) throw new LatticeError('USAGE', '--ttl must be at most 365d.');
  let issued: { id: string; token: string; expiresMs: number } | undefined;
  const enrol = async (brokers: readonly string[]) => {
    if (!options.dryRun)
      issued = await callSite(options, ENROLMENT.token, { body: { fleet, devicesMax, ttlMs, location } });
    // The brokers' hosts come first, since those are known to be reachable from a device.
    const beside = brokers.flatMap((broker) => gatewayUrls.map((url) => withHost(url, hostOf(broker))));
    const gateways = [...new Set([...beside, ...gatewayUrls.filter((url) => !isLoopback(hostOf(url)))].map(tlsUrl))];
    return { fleet, gateways, devicesMax, token: '', ...issued };
  };
  const exitCode = await write({ ...options, enrol }).catch(async (error: unknown) => {
    // With several cards, those that are already written need the token.
    if (issued && count === 1) await callSite(options, TOKENS.revoke, { params: { id: issued.id } }).catch(() => {});
    throw error;
  });
  if (issued) {
    const limits = `Up to ${devicesMax} can enrol until ${new Date(issued.expiresMs).toISOString()}`;
    io().stderr.write(`${limits}; see \`lattice device waiting\`. To end that: lattice token revoke ${issued.id}\n`);
  }
  return exitCode;
}

/** Throws ACCOUNT_EXISTS if a user has one of the names, or a renamed device does. A device of that name may exist. */
export async function assertDeviceNames(data: string, names: readonly string[]): Promise<void> {
  if (!existsSync(join(data, 'mesh.json'))) return;
  const users = isContext(data)
    ? (await callSite({ data }, USERS.list, { query: { invited: 'false' } })).map(({ username }) => username)
    : await (await import('../offline/accounts/brokers.ts')).usersAmong(data, names);
  const renamed = await renamedDevices(loadEndpoints(resolve(data)));
  for (const name of names) {
    const own = ownNameIn(renamed, name);
    const holder = users.includes(name) ? `There is a user named ${name}` : `${own} has been renamed to ${name}`;
    if (users.includes(name) || own !== name)
      throw new LatticeError('ACCOUNT_EXISTS', `${holder}.`, {
        remedy: own === name ? 'Give the device another name.' : `To replace it, use --name ${name} --reprovision.`,
      });
  }
}
