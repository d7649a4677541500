import { tryParseJson } from '../../../bytes/index.ts';
import { LatticeError, messageOf } from '../../../errors/index.ts';
import { availabilityReport } from '../../availability.ts';
import type { Declarations } from '../../declarations.ts';
import { asObject, asText, metaOf, type Report, type RoutedMessage } from '../../decoder.ts';
import { propertiesOf } from './exposes.ts';

/** The members must fit one declaration. Devices beyond this size are not marked offline when the hub goes offline. */
const MEMBERS_BYTES_MAX = 60_000;

function isFull(members: Map<string, boolean>): true | undefined {
  return Buffer.byteLength(JSON.stringify([...members])) >= MEMBERS_BYTES_MAX || undefined;
}

/**
 * Maps each device that has published through the hub to whether it was reported offline. The hub's device list is not used,
 * because it includes devices that a rule ignores.
 */
function membersOf(declared: Declarations): Map<string, boolean> {
  return new Map(declared.get<[string, boolean][]>('members'));
}

/** Adds a device to the hub's members; call it with each of its messages. Returns the device's metadata the first time. */
export function noteMember(declared: Declarations, device: string, isOffline?: boolean): Pick<Report, 'meta'> {
  const own = declared.of(device);
  const isMember = own.get('isMember');
  if (isMember ? isOffline === undefined : declared.get('isFull')) return {};
  const members = membersOf(declared).set(device, isOffline ?? false);
  try {
    declared.set('members', [...members]);
    declared.set('isFull', isFull(members));
    own.set('isMember', true);
  } catch {
    // Ignore a full decoder state store, so that the reading is still stored.
  }
  return own.get('description') ?? {};
}

/** Applies the hub's availability to its devices, because zigbee2mqtt does not update theirs when it disconnects or reconnects. */
export function hubReports(declared: Declarations, state: unknown): Report[] {
  const availability = availabilityReport('', state)[0]?.availability;
  if (availability === undefined || (availability === 'online' && !declared.get('isOffline'))) return [];
  declared.set('isOffline', availability === 'offline' || undefined);
  return [...membersOf(declared)].flatMap(([device, isOffline]) => (isOffline ? [] : { device, availability }));
}

export function declareDevices({ payload, declared }: RoutedMessage): Report[] {
  // Bypass `parsePayload` and its size limit, because the list has about 5 kB per device. The broker's packet limit still
  // applies.
  const list: unknown = tryParseJson(Buffer.from(payload).toString());
  if (!Array.isArray(list)) throw new LatticeError('READING_SCHEMA', 'The payload is not a JSON list of devices.');
  const [members, kept] = [membersOf(declared), new Map<string, boolean>()];
  const reports = list.map(asObject).flatMap(({ friendly_name: name, definition, software_build_id: software }) => {
    const device = asText(name);
    if (device === undefined) return [];
    const { vendor: manufacturer, model, exposes } = asObject(definition);
    const description = metaOf({ manufacturer, model, software });
    if (members.has(device)) kept.set(device, members.get(device) as boolean);
    try {
      declared.of(device).set('properties', Object.fromEntries(propertiesOf(exposes)));
      declared.of(device).set('description', description);
    } catch (error) {
      // Report the failure for this device and continue, so that the others still get their units.
      return { device, issues: [{ field: 'definition', reason: `cannot be stored: ${messageOf(error)}` }] };
    }
    return members.has(device) ? { device, ...description } : [];
  });
  // Forget the devices that are no longer in the hub's list: they were renamed or removed.
  for (const device of members.keys()) {
    if (!kept.has(device))
      for (const name of ['isMember', 'properties', 'description', 'states']) declared.of(device).set(name, undefined);
  }
  declared.set('members', [...kept]);
  declared.set('isFull', isFull(kept));
  return reports;
}
