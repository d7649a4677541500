import { parentsOf } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { descriptorOf } from '../../../core/inputs/index.ts';
import type { BatchRow } from '../../../core/operations/device-batches.ts';
import { deviceId, prefixedName } from '../../../core/protocol/index.ts';
import { importedAmong, type Needs } from '../../wiring/index.ts';
import { stemOf } from './new-name.ts';

/* Finds the device that a name from a user or from another system's list stands for, so that it gets no twin without readings. */

/** Limits the search for a row's device, which tries each hub. */
const HUBS_MAX = 100;
/** A device with such an attribute has no MQTT client. It reports through a hub of one of these kinds, by its name or by that address. */
const RADIOS = [
  { address: /^dev_?eui$/, hubs: [{ kind: 'ttn' }, { kind: 'chirpstack', isByAddress: true }] },
  { address: /^ieee(?:_?addr(?:ess)?)?$/, hubs: [{ kind: 'zigbee2mqtt' }] },
] as const;

/** Throws ACCOUNT_EXISTS if a new name differs from that of a device only in case. */
export async function assertNoTwin(site: Needs<'authenticator' | 'devices'>, name: string): Promise<void> {
  if (site.devices.has(name)) return;
  const imported = await importedAmong(site);
  if (imported.includes(name)) return;
  const lower = name.toLowerCase();
  const isTwin = (other: string): boolean => other.length === name.length && other.toLowerCase() === lower;
  const twin = site.devices.everyName().find(isTwin) ?? imported.find(isTwin);
  // A device that was renamed to another case keeps its login.
  if (twin === undefined || site.devices.ownName(twin) === name) return;
  throw new LatticeError(
    'ACCOUNT_EXISTS',
    `There is a device named ${twin}, which differs from ${name} only in case.`,
    {
      remedy: `Use ${twin}, or choose another name.`,
    },
  );
}

/** The rows under the names that their devices have on this site, or will have once they report. */
export function underKnownNames(
  { devices, authenticator }: Needs<'authenticator' | 'devices'>,
  rows: readonly BatchRow[],
): BatchRow[] {
  let names: Map<string, string> | undefined;
  const parents = new Set<string>();
  const known = (name: string): string | undefined => {
    if (devices.has(name)) return name;
    if (names === undefined) {
      names = new Map();
      for (const each of devices.everyName()) {
        names.set(each.toLowerCase(), each);
        if (each.includes('.') && parents.size < HUBS_MAX) parents.add(parentsOf(each)[0] as string);
      }
    }
    return names.get(name.toLowerCase());
  };
  const accounts = new Map<string, string[]>();
  const accountsOf = (kind: 'ttn' | 'chirpstack' | 'zigbee2mqtt'): string[] =>
    accounts.getOrInsertComputed(kind, () => {
      const [filter = ''] = descriptorOf(kind).publish;
      return [...authenticator.directory.records].flatMap(([name, { role, isRemoved, acl }]) =>
        role === 'device' && !isRemoved && acl?.publish?.includes(filter) ? name : [],
      );
    });

  const nameOf = ({ device, name = device, kind, attributes = {} }: BatchRow): string => {
    const own = known(device) ?? (name === device ? undefined : known(stemOf(name)));
    if (own !== undefined || (kind !== undefined && kind !== 'none')) return own ?? device;
    const [radio] = RADIOS.flatMap(({ address, hubs }) => {
      const id = Object.entries(attributes)
        .find(([key]) => address.test(key))?.[1]
        .toLowerCase();
      return id ? { id, hubs } : [];
    });
    const sent = radio === undefined ? [name] : [name, radio.id, `eui-${radio.id}`];
    const candidates = sent.flatMap((each) => [deviceId(each), ...[...parents].map((hub) => prefixedName(hub, each))]);
    const reporting = new Set(candidates.flatMap((each) => known(each) ?? []));
    const expected = radio?.hubs.flatMap((hub) =>
      accountsOf(hub.kind).map((account) => prefixedName(account, 'isByAddress' in hub ? radio.id : name)),
    );
    const [found = device, ...others] = reporting.size > 0 ? reporting : (expected ?? []);
    return others.length === 0 ? found : device;
  };
  return rows.map((row) => {
    const { name: _, ...others } = row;
    const device = nameOf(row);
    // A later row with this name in another case is the same device.
    if (names?.has(device.toLowerCase()) === false) names.set(device.toLowerCase(), device);
    return { ...others, device };
  });
}
