import type { AccountDirectory, AccountRecord } from '../../../core/auth/index.ts';
import {
  BRIDGED_NAMES_ACCOUNT,
  type BridgedName,
  deviceKey,
  LOCAL_SOURCE,
  meshTopic,
  parseMeshTopic,
  plainAccount,
  separateName,
  sourceOfAccount,
} from '../../../core/protocol/index.ts';

/** The topic kinds that a device publishes: FED are ingested, UNFED are not. Commands are absent, so they keep their topics. */
const FED = ['state', 'backfill', 'gap', 'removed'];
const UNFED = ['availability', 'meta', 'decoded'];

const indexes = new WeakMap<AccountRecord, Map<string, string>>();

/**
 * When devices from two sources, such as a bridge and a local login, have the same name, the gateways give one a separate name. This
 * rewrites that device's topics to it. Subscribers cannot see who published, and would otherwise mix up the two devices.
 */
export function separatedTopic(
  { site, directory: { records } }: { site: string; directory: Pick<AccountDirectory, 'records'> },
  account: string,
  topic: string,
): string {
  const [source, record] = [sourceOfAccount(account), records.get(BRIDGED_NAMES_ACCOUNT)];
  const mesh = source === LOCAL_SOURCE && record === undefined ? undefined : parseMeshTopic(topic);
  if (mesh === undefined || !(FED.includes(mesh.kind) || UNFED.includes(mesh.kind))) return topic;
  const decided = record && indexOf(record).get(`${deviceKey(mesh.site, mesh.device)} ${source}`);
  if (decided !== undefined) return meshTopic(mesh.site, decided, mesh.kind);
  // Gateways assign separate names at the first reading, but availability and metadata come earlier. Until then, redirect those if a
  // local device has a login with that name.
  const login = mesh.site === site && plainAccount(account) !== mesh.device ? records.get(mesh.device) : undefined;
  const isTaken = source !== LOCAL_SOURCE && UNFED.includes(mesh.kind) && login?.role === 'device' && !login.isRemoved;
  return isTaken ? meshTopic(site, separateName(source, mesh.device), mesh.kind) : topic;
}

function indexOf(record: AccountRecord): Map<string, string> {
  const names = record['names'] as BridgedName[];
  const index = indexes.get(record) ?? new Map(names.map(([source, key, name]) => [`${key} ${source}`, name]));
  indexes.set(record, index);
  return index;
}

/** MQTT 5 has no bridge bit, but Lattice's default client id and Mosquitto's default will each identify a bridge. */
export function looksLikeBridge(clientId: string, willTopic = ''): boolean {
  return /^lattice\/[\da-f]{12}\//.test(clientId) || willTopic.startsWith('$SYS/broker/connection/');
}
