import { decodeRecord, encodeRecord } from '../../../broker/persistence/state/index.ts';
import {
  type AccountRecord,
  accountTopic,
  allSiteKeys,
  decodeStoredAccount,
  encodeAccount,
  escapeUsername,
  mergeRecords,
} from '../../../core/auth/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import type { RestoredLogins } from '../../../core/operations/recovery.ts';
import { meshTopic, parseMeshTopic } from '../../../core/protocol/index.ts';
import { issuedSinceIn } from '../../../core/site/accounts/index.ts';
import {
  BUILT_IN_USERS,
  type MeshSecrets,
  mergedKeys,
  readSecrets,
  secretsSchema,
  updateKeys,
  withLaterUsers,
} from '../../../core/site/local-mesh/index.ts';
import type { KeyValue } from '../../../gateway/cluster/coordination/index.ts';
import { grantsIn, withoutGrants } from '../../../gateway/features/recovery/revocations.ts';
import { restored } from '../../../gateway/features/restore.ts';
import {
  decodeLogins,
  isRevocationFile,
  type Logins,
  prefixOf,
  readRecoveryKey,
  recoveryKeysOf,
  settingIn,
  withRecoveryKeys,
} from '../../../gateway/jobs/backups/index.ts';
import type { BackupRecord } from '../archive.ts';
import type { Target } from './target.ts';

/** The parts of a backup that hold logins. `retained` has journal records. */
type Parts = { site: string; atMs: number; retained: Buffer[]; keys: KeyValue[] };

/**
 * The revocation files that these keys open; undefined stands for no encryption. A file of a replaced key stays behind, outdated, so
 * `isUnread` also says whether the same site has a file whose key is newer than all of these.
 */
export async function readRevocations(target: Target, keys: (EncryptionKey | undefined)[]) {
  const names = [...(await target.list().catch(() => new Map<string, number>())).keys()].filter(isRevocationFile);
  const opened = new Map<string, Logins>();
  for (const name of names)
    for (const key of keys.filter((each) => name.startsWith(prefixOf(each)))) {
      const bytes = await target.read(name).catch(() => undefined);
      const logins = bytes && decodeLogins(bytes, key);
      if (logins) opened.set(name, logins);
    }
  const known = [...opened.values()];
  const older = known.flatMap(({ recoveryKeys }) => recoveryKeys.map(readRecoveryKey)).map(prefixOf);
  const siteOf = (name: string): string => name.slice(name.indexOf('-'));
  const sites = [...opened.keys()].map(siteOf);
  const isNewer = (name: string): boolean =>
    sites.includes(siteOf(name)) && !opened.has(name) && !['plain', ...older].some((each) => name.startsWith(each));
  return { known, isUnread: known.length === 0 ? names.length > 0 : names.some(isNewer) };
}

/** The logins in a backup. None if it stays sealed. */
export async function loginsOfBackup(records: AsyncIterable<BackupRecord>): Promise<Logins[]> {
  const { secrets, ...parts } = await partsOf(records);
  return secrets ? [loginsIn(parts, secrets)] : [];
}

/** The logins that would work after a restore with these options. */
export async function revivedLogins(
  records: AsyncIterable<BackupRecord>,
  known: Logins[],
  choices: object,
): Promise<RestoredLogins | undefined> {
  const { secrets, ...parts } = await partsOf(records);
  parts.keys = parts.keys.flatMap((entry) => restored(entry, choices));
  return secrets && revoked(parts, secrets, known).logins;
}

async function partsOf(records: AsyncIterable<BackupRecord>): Promise<Parts & { secrets: MeshSecrets | undefined }> {
  const parts: Parts = { site: '', atMs: 0, retained: [], keys: [] };
  let secrets: MeshSecrets | undefined;
  for await (const record of records) {
    if (record.type === 'database') break;
    if (record.type === 'site') Object.assign(parts, { site: record.site, atMs: Date.parse(record.createdAt) });
    if (record.type === 'retained') parts.retained.push(Buffer.from(record.data, 'base64'));
    if (record.type === 'key') parts.keys.push({ ...record, leaseId: '' });
    if (record.type === 'file' && record.name === 'secrets.json')
      secrets = secretsSchema.parse(JSON.parse(Buffer.from(record.data, 'base64').toString()));
  }
  return { ...parts, secrets };
}

function loginsIn({ site, atMs, retained, keys }: Parts, secrets: MeshSecrets): Logins {
  const [recoveryKeys, grants] = [recoveryKeysOf(settingIn(keys), secrets), keys.flatMap(grantsIn).map(([id]) => id)];
  const logins: Logins = { version: 1, atMs, secrets, recoveryKeys, grants, accounts: [], lockOuts: [] };
  const prefix = accountTopic(site, '');
  for (const message of retained.map(decodeRecord)) {
    if (message.kind !== 'retained') continue;
    const { topic, payload } = message;
    const mesh = topic.endsWith('/access') ? parseMeshTopic(topic) : undefined;
    if (mesh?.site === site) logins.lockOuts.push([mesh.device, issuedSinceIn(payload) ?? 0]);
    for (const siteKey of topic.startsWith(prefix) ? allSiteKeys(secrets) : [])
      try {
        logins.accounts.push([
          decodeURIComponent(topic.slice(prefix.length)),
          decodeStoredAccount(siteKey, topic, payload),
        ]);
        break;
      } catch {
        // Another site key has encrypted it.
      }
  }
  return logins;
}

/** Whether `later` takes something from an account. A user who was added since is not restored, and a device's password needs no record. */
function revokes(name: string, old: AccountRecord | undefined, later: AccountRecord): boolean {
  if (later.isRemoved) return true;
  if (old === undefined) return later.role === 'device' ? !later.poll : BUILT_IN_USERS.some((each) => each === name);
  const hasRisen = (field: 'issuedSince' | 'removedMs'): boolean => (later[field] ?? 0) > (old[field] ?? 0);
  return (
    hasRisen('issuedSince') ||
    hasRisen('removedMs') ||
    !!later.revocations?.some((id) => !old.revocations?.includes(id))
  );
}

/** Applies what `known` has revoked since to a backup's secrets in `dataDir`, and resolves with its `parts` likewise. */
export async function applyRevocations(dataDir: string, parts: Parts, known: Logins[]): Promise<Parts> {
  const old = known.length > 0 && readSecrets(dataDir);
  if (!old) return parts;
  const after = revoked(parts, old, known);
  await updateKeys(dataDir, () => after.secrets, after.secrets);
  return after.parts;
}

/** Ignores the logins of other sites in `known`. */
function revoked(before: Parts, oldSecrets: MeshSecrets, known: Logins[]) {
  const [parts, own] = [{ ...before }, loginsIn(before, oldSecrets)];
  let secrets = oldSecrets;
  const all = known.filter((each) => allSiteKeys(each.secrets).includes(own.secrets.siteKey));
  const [accounts, lockOuts, ended] = [new Map(own.accounts), new Map(own.lockOuts), new Set<string>()];
  const [changed, newer] = [
    new Set<string>(),
    all.filter(({ atMs }) => atMs > own.atMs).sort((a, b) => a.atMs - b.atMs),
  ];
  // Keys and accounts have counters, so merging them needs no clock.
  for (const later of all) {
    secrets = { ...withLaterUsers(secrets, later.secrets), ...mergedKeys(secrets, later.secrets, later.atMs) };
    for (const [name, record] of later.accounts) {
      const old = accounts.get(name);
      const merged = revokes(name, old, record) ? mergeRecords(old ?? record, record) : old;
      if (!merged || merged === old) continue;
      accounts.set(name, merged);
      changed.add(name);
    }
  }
  const messages = new Map<string, Buffer>();
  for (const name of changed) {
    const topic = accountTopic(parts.site, escapeUsername(name));
    messages.set(topic, encodeAccount(secrets.siteKey, topic, accounts.get(name) as AccountRecord));
  }
  // A lock-out can be undone, so only the newest state counts.
  const newest = newer.at(-1);
  for (const [device, issuedSince] of newest?.lockOuts ?? []) {
    if (issuedSince <= (lockOuts.get(device) ?? -1)) continue;
    lockOuts.set(device, issuedSince);
    messages.set(meshTopic(parts.site, device, 'access'), Buffer.from(JSON.stringify({ issuedSince })));
  }
  parts.retained = parts.retained.filter((bytes) => !messages.has(Object(decodeRecord(bytes)).topic));
  for (const [topic, payload] of messages)
    parts.retained.push(encodeRecord({ kind: 'retained', topic, payload, qos: 1, stampMs: own.atMs, stampBroker: '' }));
  for (const id of own.grants) if (newest?.grants.includes(id) === false) ended.add(id);
  parts.keys = parts.keys.map((entry) => withoutGrants(entry, ended));
  if (newest) parts.keys = parts.keys.map((entry) => withRecoveryKeys(entry, newest.recoveryKeys, secrets));

  const open = [...accounts].filter(
    ([name, each]) => !each.isRemoved && !each.poll && (lockOuts.get(name) ?? -1) <= (each.issue ?? 0),
  );
  const namesOf = (isDevice: boolean) =>
    open.flatMap(([name, { role }]) => ((role === 'device') === isDevice ? name : []));
  const builtIn = BUILT_IN_USERS.filter((name) => secrets[name] && !secrets[name].isRemoved && !accounts.has(name));
  const logins: RestoredLogins = {
    knownUntil: new Date((newest ?? own).atMs).toISOString(),
    users: [...builtIn, ...namesOf(false)].sort(),
    devices: namesOf(true).sort(),
    others: parts.keys.flatMap(grantsIn).map(([, title]) => title),
  };
  return { parts, secrets, logins };
}
