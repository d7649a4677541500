import { z } from 'zod';
import { allSiteKeys, decryptSecret, encryptSecret } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { hubKeyOf } from '../../../core/hub/cipher.ts';
import { HubClient } from '../../../core/hub/client.ts';
import { type Credential, credentialOf, credentialSchema, parseToken } from '../../../core/hub/token.ts';
import { HUB, HUB_KEYS, type UplinkStatus } from '../../../core/operations/hub.ts';
import { auditLogOf } from '../../api/index.ts';
import { auditedTransaction } from '../../cluster/audit-log/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { SourceFactory, UplinkServices } from './source.ts';
import { Uplink } from './uplink.ts';

const key = HUB_KEYS.uplink;
const PURPOSE = 'uplink';
const FLUSH_TIMEOUT_MS = 10_000;
const savedSchema = credentialSchema.extend({ connectedMs: z.number() });
type Actor = Record<string, string>;

const read = ({ config }: Needs, value = '') => savedSchema.safeParse(decryptSecret(PURPOSE, value, config)).data;
/**
 * The CRDT entry which records that the site has disconnected from its hub. It is kept outside the KV store (etcd or ZooKeeper), since
 * restoring a snapshot of that store would bring back the hub credential, and so reconnect the site.
 */
const endOf = (id: string) => ({ collection: 'hub-enrolment', key: id, leaf: '=ended' });
const hasEnded = (site: Needs<'state'>, id: string): boolean => site.state.shared.state.leaf(endOf(id))?.value === true;

export function uplinkOf(site: UplinkServices, value: string, sources?: readonly SourceFactory[]): Uplink | undefined {
  const saved = read(site, value);
  if (saved === undefined) throw new LatticeError('HUB_REFUSED', "This site's credential for its hub is unreadable.");
  return hasEnded(site, saved.id) ? undefined : new Uplink(site, saved, sources);
}

function shakeHands(site: Needs, credential: Credential): Promise<void> {
  const client = new HubClient(credential, { node: site.config.id, clock: site.clock });
  return client.enrol().finally(() => client.close());
}

/** Whether the link works now. A healthy `state` may be minutes old, so it is confirmed with a handshake. */
async function isWorking(site: Needs, credential: Credential, state = 'connecting'): Promise<boolean> {
  if (!['connecting', 'connected', 'over-quota'].includes(state)) return false;
  const tries = await Promise.allSettled(
    credential.urls.map((url) => shakeHands(site, { ...credential, urls: [url] })),
  );
  return tries.some(({ status }) => status === 'fulfilled');
}

export async function connect(
  site: Needs<'admin' | 'state'>,
  token: string,
  actor: Actor,
  state?: UplinkStatus['state'],
): Promise<void> {
  const { config, clock } = site;
  const credential = credentialOf(parseToken(token), config.siteKey);
  const { id, name, urls, hubKey } = credential;
  if (allSiteKeys(config).some((each) => hubKeyOf(each).publicKey.toString('base64url') === hubKey))
    throw new LatticeError('USAGE', 'This is the hub that made the token. Use it on the other site.');
  const entry = await auditLogOf(site.admin).group.get(key);
  const old = read(site, entry?.value);
  if (old?.id === id || hasEnded(site, id))
    throw new LatticeError('HUB_REFUSED', 'This site has already used this token.');
  // A matching URL also identifies the same hub, since rotating the hub's site key changes its public key.
  const isSameHub = old?.hubKey === hubKey || old?.urls.some((url) => urls.includes(url));
  const isBound = old && state !== 'revoked' && !hasEnded(site, old.id);
  if (isBound && (old.name !== name || (!isSameHub && (await isWorking(site, old, state)))))
    throw new LatticeError('USAGE', `This site is already connected to a hub, as ${old.name}. Disconnect it first.`);
  await shakeHands(site, credential);
  const saved = { ...credential, secret: undefined, connectedMs: Math.round(clock.wallMs()) };
  const act = { act: HUB.connect.audit, details: { name, urls, ...actor } };
  const { succeeded } = await auditedTransaction(auditLogOf(site.admin), act, {
    compare: [{ key, target: 'modRevision', op: '=', value: entry?.modRevision ?? 0 }],
    operations: [{ op: 'put', key, value: encryptSecret(PURPOSE, saved, config) }],
  });
  if (!succeeded) throw new LatticeError('USAGE', "Someone else has just changed this site's hub.");
}

export async function disconnect(site: Needs<'admin' | 'state'>, actor: Actor): Promise<void> {
  const entry = await auditLogOf(site.admin).group.get(key);
  if (entry === undefined) throw new LatticeError('USAGE', 'This site is not connected to a hub.');
  const saved = read(site, entry.value);
  const act = { act: HUB.disconnect.audit, details: { name: saved?.name ?? '', ...actor } };
  await auditedTransaction(auditLogOf(site.admin), act, { operations: [{ op: 'delete', range: { key } }] });
  if (saved !== undefined) site.state.shared.write(endOf(saved.id), true);
  await site.state.shared.flushed(FLUSH_TIMEOUT_MS);
}
