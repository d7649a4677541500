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

/** The kinds of topic that `separatedTopic` rewrites: those that a device publishes. Gateways ingest the FED kinds, but not UNFED. */
const FED = ['state', 'backfill', 'gap', 'removed'];
const UNFED = ['availability', 'meta', 'decoded'];

const indexes = new WeakMap<AccountRecord, Map<string, string>>();

/**
 * Returns the topic on which to publish a device's message. If devices from two sources, such as a bridge and a local login, share a name,
 * the gateways rename one, and its topics get the new name here. Otherwise subscribers could not distinguish the two devices.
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
  // Gateways rename a device at its first reading, but its availability and metadata arrive earlier. So use the separate name for these
  // topics already, if a local device's account has the same name as the bridged device.
  const login = mesh.site === site && plainAccount(account) !== mesh.device ? records.get(mesh.device) : undefined;
  const isTaken = source !== LOCAL_SOURCE && UNFED.includes(mesh.kind) && login?.role === 'device' && !login.isRemoved;
  return isTaken ? meshTopic(site, separateName(source, mesh.device), mesh.kind) : topic;
}

function indexOf(record: AccountRecord): Map<string, string> {
  const names = record['names'] as BridgedName[];
  return indexes.getOrInsertComputed(
    record,
    () => new Map(names.map(([source, key, name]) => [`${key} ${source}`, name])),
  );
}

/**
 * Guesses whether a client is a bridge, from Lattice's default bridge client id or Mosquitto's default will topic for bridges. An MQTT 5
 * CONNECT has no flag that says so.
 */
export function looksLikeBridge(clientId: string, willTopic = ''): boolean {
  return /^lattice\/[\da-f]{12}\//.test(clientId) || willTopic.startsWith('$SYS/broker/connection/');
}
