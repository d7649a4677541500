import { tryParseJson } from '../../../base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../base/errors/index.ts';
import { availabilityReport } from '../../availability.ts';
import type { Declarations } from '../../declarations.ts';
import { asObject, asText, type JsonObject, metaOf, type RoutedMessage } from '../../decoder.ts';
import type { Report } from '../../fields.ts';
import { Identities, type Identity } from '../../identities.ts';
import { propertiesOf } from './exposes.ts';
import { ieeeAddressOf, withIdentity } from './sender.ts';

/*
 * The hub here is a Zigbee2MQTT bridge, and its members are the devices whose messages have been decoded. The device list that the hub
 * publishes can be longer, since it includes devices that an input rule ignores. Each member has its own `isOffline` declaration.
 */

interface Listed {
  name: string;
  id: string | undefined;
  properties: object;
  description: Pick<Report, 'meta'>;
}

const LISTED_MAX = 4_096;
const DEVICES_PER_SLICE = 200;
/** Once this many devices have stored state, new ones outside the hub's device list are not tracked, and so do not go offline with it. */
const DECLARED_MAX = 2 * LISTED_MAX;
const DECLARATIONS = ['isOffline', 'properties', 'description', 'states'];
/** How long a device's stored state is kept after it leaves Zigbee2MQTT's device list, so that its replayed messages still decode. */
const REPLAY_MS = 3_600_000;

/** The devices that have stored decoder state. The result is capped, because it can include any number that have left the hub's list. */
const devicesOf = ({ devices }: Declarations): string[] => [...devices].slice(0, DECLARED_MAX + LISTED_MAX);
export const isMember = (own: Declarations): boolean => own.get('isOffline') !== undefined;
const unlessEmpty = (value: object): object | undefined => (Object.keys(value).length > 0 ? value : undefined);

/** Adds a device to the hub's members; call it with each of its messages. Returns the device's metadata the first time. */
export function noteMember(declared: Declarations, device: string, isOffline?: boolean): Pick<Report, 'meta'> {
  const own = declared.of(device);
  if (isOffline === undefined && isMember(own)) return {};
  if (declared.devices.size >= DECLARED_MAX && !declared.devices.has(device)) return {};
  try {
    own.set('isOffline', isOffline ?? false);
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
  return devicesOf(declared).flatMap((device) =>
    declared.of(device).get('isOffline') === false ? { device, availability } : [],
  );
}

export function inSlices(message: RoutedMessage, declare: typeof declareDevices): Report[] {
  const { slice } = message;
  const steps = (slice?.resumed ?? declare(message)) as Iterator<Report[]>;
  const reports: Report[][] = [];
  for (let step = steps.next(); !step.done; step = steps.next()) {
    if (reports.push(step.value) < DEVICES_PER_SLICE || slice === undefined) continue;
    slice.rest = steps;
    break;
  }
  return reports.flat();
}

/** Bypasses `parsePayload` and its size limit, because the list has about 5 kB per device. The broker's packet limit still applies. */
const jsonOf = ({ payload }: RoutedMessage): unknown => tryParseJson(Buffer.from(payload).toString());

function listIn(list: unknown): JsonObject[] {
  if (!Array.isArray(list)) throw new LatticeError('READING_SCHEMA', 'The payload is not a JSON list of devices.');
  if (list.length > LISTED_MAX)
    throw new LatticeError('READING_TOO_LARGE', `The list has ${list.length} devices; the limit is ${LISTED_MAX}.`);
  return list.map(asObject);
}

/** Reads the names in the hub's settings. The broker asks for them whenever the hub connects. */
export function* declareNames(message: RoutedMessage): Generator<Report[]> {
  const { devices, groups } = asObject(asObject(jsonOf(message))['config']);
  const listOf = (byId: unknown, key: string): JsonObject[] =>
    Object.entries(asObject(byId)).map(([id, each]) => ({ [key]: id, friendly_name: asObject(each)['friendly_name'] }));
  if (devices) yield* declareDevices(message, listOf(devices, 'ieee_address'));
  if (groups) yield* declareGroups(message, listOf(groups, 'id'));
}

export function* declareGroups(message: RoutedMessage, list: unknown = jsonOf(message)): Generator<Report[]> {
  const identities = new Identities(message);
  const groups = new Map(listIn(list).map((group) => [`group-${asText(group['id'])}`, asText(group['friendly_name'])]));
  // zigbee2mqtt gives a removed group's number to the next new one.
  for (const id of message.declared.get<string[]>('groups') ?? []) if (!groups.has(id)) identities.forget(id);
  message.declared.set('groups', [...groups.keys()]);
  for (const [id, name] of groups) {
    const identity = name === undefined ? undefined : identities.note(id, name);
    yield identity?.isRenamed
      ? [withIdentity({ device: identity.device, isOnlyIfKnown: true }, identity, message)]
      : [];
  }
}

/**
 * Updates the stored declarations from the hub's device list, or from `names`, a list without definitions. Yields after each device, so
 * that the caller can pause in a long list.
 */
export function* declareDevices(message: RoutedMessage, names?: JsonObject[]): Generator<Report[]> {
  const { declared } = message;
  // Read the whole list first, so that a rejected one changes nothing.
  const entries: Listed[] = [];
  for (const entry of listIn(names ?? jsonOf(message))) {
    const { friendly_name: name, definition, software_build_id: software } = entry;
    const { vendor: manufacturer, model, exposes } = asObject(definition);
    const zigbeeModel = [entry['manufacturer'], entry['model_id']].filter(asText).join('/');
    const description = metaOf({ manufacturer, model, software, zigbeeModel });
    const [id, properties] = [ieeeAddressOf(entry['ieee_address']), Object.fromEntries(propertiesOf(exposes))];
    if (asText(name)) entries.push({ name: String(name), id, properties, description });
  }
  const identities = new Identities(message);
  const renamed = yield* firstRename(entries, declared, identities, names === undefined);
  const listed = new Map<string, Listed & { identity: Identity | undefined }>();
  const strays = new Set<string>();
  for (const entry of entries) {
    const { id, name } = entry;
    // A newly paired device is named by its address. It may get a better name before it first reports.
    const isReady = id !== undefined && (id !== name || identities.withId(id) || isMember(declared.of(name)));
    const identity = isReady ? identities.note(id, name, renamed?.to === name ? renamed.from : undefined) : undefined;
    listed.set(identity?.device ?? identities.unidentified(name), { ...entry, identity });
    // Its messages were stored under one of these names if its rename was missed.
    if (identity?.isRenamed) strays.add(name).add(identities.unidentified(name));
    if (id !== undefined) yield [];
  }
  yield* identities.keepOnly(new Set([...entries.map(({ id }) => id), ...(declared.get<string[]>('groups') ?? [])]));
  declared.set('hasAddresses', entries.some(({ id }) => id) || undefined);
  // Forget the devices that are no longer in the hub's list. A group is never in it, and has no description.
  for (const device of devicesOf(declared).filter((each) => !listed.has(each))) {
    const own = declared.of(device);
    const keepMs = own.isKnown('isOffline') ? REPLAY_MS : 0;
    const isGone =
      keepMs > 0 && (own.previous('description') !== undefined || own.get('description') || strays.has(device));
    for (const name of names ? ['isOffline'] : DECLARATIONS) own.delete(name, keepMs);
    yield isGone ? [{ device, availability: 'offline', isOnlyIfKnown: true }] : [];
  }
  for (const [device, { properties, description, identity }] of listed) {
    const own = declared.of(device);
    try {
      if (!names) own.set('properties', unlessEmpty(properties));
      if (!names) own.set('description', unlessEmpty(description));
    } catch (error) {
      // Report the failure for this device and continue, so that the others still get their units.
      yield [{ device, issues: [{ field: 'definition', reason: `cannot be stored: ${messageOf(error)}` }] }];
      continue;
    }
    yield isMember(own) ? [withIdentity({ device, ...description, isOnlyIfKnown: true }, identity, message)] : [];
  }
}

/**
 * The first list with addresses may announce the rename of a device that is known only by its name so far. zigbee2mqtt sends a list
 * for each change, so a rename is one name that went and one that came, of the same model if the list has models.
 */
function* firstRename(
  entries: Listed[],
  declared: Declarations,
  identities: Identities,
  hasModels: boolean,
): Generator<never[], { from: string; to: string } | undefined> {
  if (declared.get('hasAddresses')) return undefined;
  const unseen = new Map(entries.map((entry) => [entry.name, entry]));
  const gone: [name: string, model: string][] = [];
  for (const device of devicesOf(declared)) {
    const own = declared.of(device);
    const model = own.get<Listed['description']>('description')?.meta?.model;
    if (model === undefined && !isMember(own)) continue;
    if (!unseen.delete(device) && model && isMember(own) && identities.unidentified(device) === device)
      gone.push([device, model]);
    yield [];
  }
  const [from, model] = gone[0] ?? [];
  const [came, other] = [...unseen.values()].filter(
    ({ id, name, description }) => id !== name && (!hasModels || description.meta?.model === model),
  );
  return from && came && gone.length === 1 && !other ? { from, to: came.name } : undefined;
}
