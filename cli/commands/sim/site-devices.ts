import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { meshTopic, SIMULATOR } from '../../../core/protocol/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { deviceIds, type Scenario } from '../../../device-sim/index.ts';
import { allDevices } from '../../clients/device-view.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { connectClient, connectionLost } from '../../clients/mqtt.ts';
import { editAccounts } from '../../offline/accounts/brokers.ts';
import type { Reserve } from './reservations.ts';

/** Leaves room for a suffix and a number in a name of 64 characters. */
const PREFIX_LENGTH_MAX = 50;

export interface FitOptions {
  data: string;
  demo: boolean;
  /** The run's devices are removed afterwards, so it must not reuse those of an earlier one. */
  cleanUp?: boolean | undefined;
  username?: string | undefined;
  /** The run fills this much of the past, in which its names must have no readings. */
  historyMs?: number | undefined;
}

/** Keeps a scenario off the names of real devices and running fleets, and marks its devices that publish no `meta` of their own. */
export function fitToSite(options: FitOptions, reserve: Reserve, scenario: Scenario): Promise<Scenario> {
  const { data, demo, username, cleanUp, historyMs } = options;
  const compare = async (): Promise<Scenario> => {
    const { site } = loadEndpoints(resolve(data));
    if (cleanUp && scenario.site !== site)
      throw new LatticeError('USAGE', `--clean-up works only under this site's own name, ${site}.`);
    // A given account may own the real devices' names, and another site shares only the client ids. Both avoid only connected devices.
    const isManaged = (username === undefined || cleanUp || historyMs !== undefined) && scenario.site === site;
    // The demo yields only to accounts, since after a crash it would take its own devices for another fleet.
    const taken = new Set(isManaged ? await accountNames(data) : []);
    const needsAll = Boolean(cleanUp || historyMs);
    const query = { imported: needsAll ? 'current' : 'omit' } as const;
    // Without a gateway, the simulator still avoids the names of accounts.
    const devices = demo
      ? []
      : await allDevices(options, query).catch((error: unknown) => (needsAll ? Promise.reject(error) : []));
    for (const { device, ownName = device, simulated, availability } of devices) {
      // A renamed device keeps the name in its topic as its client id.
      if (cleanUp || availability === 'online' || (isManaged && !simulated)) taken.add(device).add(ownName);
    }
    const hasPast = async (prefix: string): Promise<boolean> =>
      historyMs !== undefined &&
      (await import('./history.ts')).hasReadings(data, scenario.site, prefix, systemClock.wallMs() - historyMs);
    // Two fleets that share a name also share their first one.
    const isFree = async (ids: string[], prefix: string): Promise<boolean> =>
      !ids.some((id) => taken.has(id)) && !(await hasPast(prefix)) && (demo || reserve(ids[0] as string));
    const fleets = structuredClone(scenario.fleets);
    for (const fleet of fleets) {
      const { prefix, dialect } = fleet;
      for (let n = 1; !(await isFree(deviceIds(fleet), fleet.prefix)); n++)
        fleet.prefix = `${prefix.slice(0, PREFIX_LENGTH_MAX)}-sim${n > 1 ? n : ''}`;
      for (const id of deviceIds(fleet)) taken.add(id);
      const isMoved = fleet.prefix !== prefix;
      if (isMoved) Object.assign(fleet, { seedPrefix: prefix });
      if (isMoved) io().stderr.write(`Names like ${prefix}-N are in use, so the simulator uses ${fleet.prefix}-N.\n`);
      if (isManaged && dialect !== 'lattice' && (isMoved || !demo)) await markSimulated(data, fleet, dialect);
    }
    return { ...scenario, fleets };
  };
  return compare().catch((error: unknown) => {
    if (cleanUp || historyMs) throw error;
    io().stderr.write(`The names were not compared with the site's devices: ${messageOf(error)}\n`);
    return scenario;
  });
}

/** A run may end before its devices connect. `fitToSite` has marked those with a dialect. */
export async function markBeforeHistory(data: string, { site, fleets }: Scenario): Promise<void> {
  if (site !== loadEndpoints(resolve(data)).site) return;
  for (const fleet of fleets) if (fleet.dialect === 'lattice') await markSimulated(data, fleet, 'device');
}

/** A node asks the brokers, so that the simulator avoids real devices' names even while the gateways are down. */
async function accountNames(data: string): Promise<string[]> {
  const records = isContext(data)
    ? (await callSite({ data }, ADMIN.accounts)).records
    : await editAccounts(data, async ({ directory }) => [...directory.records]);
  return records.flatMap(([name, { isRemoved }]) => (isRemoved ? [] : name));
}

/** A gateway drops the mark when a reading without a boot id arrives through another input than `input`. */
export async function markSimulated(
  data: string,
  devices: string[] | Scenario['fleets'][number],
  input: string,
): Promise<void> {
  const [names, fleet] = Array.isArray(devices) ? [devices] : [deviceIds(devices), devices];
  const declared =
    fleet?.kind === 'model' && (await (await import('../../../device-sim/model/index.ts')).declaredBy(fleet));
  const meta = { manufacturer: SIMULATOR, model: `simulated ${input}`, source: 'simulated', ...declared };
  const [{ site }, client] = [loadEndpoints(resolve(data)), await connectClient({ data })];
  const mark = (name: string) =>
    client.publishAsync(meshTopic(site, name, 'meta'), JSON.stringify({ name, ...meta }), { qos: 1, retain: true });
  await Promise.race([Promise.all(names.map(mark)), connectionLost(client)]).finally(() => client.end());
}

export function printRemovalHint(data: string, flags = ''): void {
  const command = pasteableCommand(resolve(data))(`device remove --simulated${flags}`);
  io().stderr.write(
    `The devices stay on the site, marked as simulated, and fire \`silent\` rules. To remove them: ${command}\n`,
  );
}
