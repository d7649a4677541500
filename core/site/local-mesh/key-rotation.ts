import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { z } from 'zod';
import {
  allSiteKeys,
  derivedPassword,
  generatePassword,
  keyIdOf,
  type PreviousSiteKey,
  type SiteKeyRing,
} from '../../auth/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { removeMirrored } from '../../base/files/index.ts';
import { systemClock } from '../../base/time/index.ts';
import { type BuiltInUsers, withLaterUsers } from './built-in-users.ts';
import { type MeshSecrets, newSiteKey, readSecrets, secretsSchema, updateSecrets } from './secrets.ts';

/* The keys in secrets.json. `up` and `serve` watch that file, so writing it rotates a running site's key. */

export const meshKeysSchema = secretsSchema.pick({
  siteKey: true,
  previousSiteKeys: true,
  keyGeneration: true,
  serverKey: true,
});
export type MeshKeys = z.infer<typeof meshKeysSchema>;

export function meshKeysOf({ siteKey, previousSiteKeys = [], keyGeneration = 0, serverKey }: MeshKeys): MeshKeys {
  return { siteKey, previousSiteKeys, keyGeneration, ...(serverKey && { serverKey }) };
}

/** A fingerprint of the site keys and grace periods, to check that processes agree on them. It is not secret. */
export function keyStateOf({ siteKey, previousSiteKeys = [] }: SiteKeyRing): string {
  const previous = previousSiteKeys.map((each) => [keyIdOf(each.siteKey), each.replacedMs, each.graceUntilMs]);
  return `${keyIdOf(siteKey)}-${createHash('sha256').update(JSON.stringify(previous)).digest('hex').slice(0, 8)}`;
}

/** Replaces the site key, and caps the grace period of all earlier keys at the new one. */
export function rotatedKeys(keys: MeshKeys, nowMs: number, graceMs: number, siteKey = newSiteKey()): MeshKeys {
  const graceUntilMs = graceMs > 0 ? Math.round(nowMs + graceMs) : undefined;
  const replaced = { siteKey: keys.siteKey, replacedMs: Math.round(nowMs), graceUntilMs };
  return {
    siteKey,
    previousSiteKeys: [replaced, ...(keys.previousSiteKeys ?? [])].map((each) => limited(each, graceUntilMs)),
    keyGeneration: (keys.keyGeneration ?? 0) + 1,
  };
}

export function withoutGrace(keys: MeshKeys): MeshKeys {
  return { ...keys, previousSiteKeys: keys.previousSiteKeys?.map((each) => limited(each, undefined)) };
}

/**
 * Merges a peer's keys `b` into `a`; site keys converge in any order. The later generation and the shorter grace period win. The loser of two
 * concurrent rotations becomes a previous key, so data encrypted with it stays readable.
 */
export function mergedKeys(a: MeshKeys, b: MeshKeys, nowMs: number): MeshKeys {
  const order = (a.keyGeneration ?? 0) - (b.keyGeneration ?? 0) || (a.siteKey > b.siteKey ? 1 : -1);
  const [winner, loser] = order > 0 ? [a, b] : [b, a];
  const previous = new Map<string, PreviousSiteKey>();
  for (const each of [...(a.previousSiteKeys ?? []), ...(b.previousSiteKeys ?? [])]) {
    const known = previous.get(each.siteKey) ?? each;
    const replacedMs = Math.min(each.replacedMs, known.replacedMs);
    previous.set(each.siteKey, limited({ ...each, replacedMs }, known.graceUntilMs));
  }
  if (!previous.has(loser.siteKey)) {
    const graceUntilMs = winner.previousSiteKeys?.[0]?.graceUntilMs;
    const replaced = { siteKey: loser.siteKey, replacedMs: Math.round(nowMs), graceUntilMs };
    previous.set(loser.siteKey, limited(replaced, graceUntilMs));
  }
  previous.delete(winner.siteKey);
  const previousSiteKeys = [...previous.values()].sort(
    (x, y) => y.replacedMs - x.replacedMs || (x.siteKey > y.siteKey ? 1 : -1),
  );
  return meshKeysOf({ ...winner, previousSiteKeys, serverKey: laterServerKey(a.serverKey, b.serverKey) });
}

/** A node changes its server key only for a rotated one, since devices may have pinned the present one. */
function laterServerKey(own: MeshKeys['serverKey'], peer: MeshKeys['serverKey']): MeshKeys['serverKey'] {
  if (!peer?.generation) return own;
  return own && (own.generation === peer.generation ? own.pem >= peer.pem : own.generation > peer.generation)
    ? own
    : peer;
}

/**
 * Changes the keys, and merges the built-in `users` in the same write. Resolves once that is on disk. A new key also replaces the console's
 * login link. Throws CONFIG_UNREADABLE.
 */
export async function updateKeys(
  dataDir: string,
  change: (keys: MeshKeys) => MeshKeys,
  users: BuiltInUsers = {},
): Promise<MeshSecrets> {
  const updated = await updateSecrets(dataDir, async (old) => {
    const [secrets, keys] = [withLaterUsers(old, users), meshKeysOf(change(meshKeysOf(old)))];
    if (isDeepStrictEqual(keys, meshKeysOf(old))) return secrets;
    if (keys.siteKey === old.siteKey) return { ...secrets, ...keys };
    // Backups also hold the key with which `operator` signs audit entries. The next command enrols a new one.
    if (secrets.operator !== old.operator) await removeMirrored(join(dataDir, 'operator.key'));
    return { ...secrets, ...keys, consoleToken: derivedPassword(keys.siteKey, 'console', 'access/token') };
  });
  if (updated === undefined) throw new LatticeError('CONFIG_UNREADABLE', `${dataDir} has no secrets.json.`);
  return updated;
}

/**
 * Throws UNREACHABLE if secrets.json has replaced `siteKey`. Until its restart, a part accepts the old credentials, so it calls this after
 * it has read or made a secret, and before it sends it.
 */
export function assertKeyNotReplaced(dataDir: string, siteKey: string | undefined): void {
  if (readSecrets(dataDir)?.previousSiteKeys?.some((each) => each.siteKey === siteKey))
    throw new LatticeError('UNREACHABLE', 'The site key has just been replaced.', {
      remedy: 'Try again in some seconds.',
    });
}

/** Marks a trial copy's own site key. Generated keys have no dot. */
const TRIAL_KEY_PREFIX = 'trial.';

/**
 * Gives a trial copy a site key of its own, unless it has one. Passwords, upload URLs, the login link and release signatures derive from
 * that key, so the real site accepts none that the copy issues.
 */
export async function rekeyTrial(dataDir: string): Promise<void> {
  await updateKeys(dataDir, (keys) =>
    allSiteKeys(keys).some((key) => key.startsWith(TRIAL_KEY_PREFIX))
      ? keys
      : {
          ...keys,
          ...rotatedKeys(keys, systemClock.wallMs(), 0, TRIAL_KEY_PREFIX + generatePassword() + generatePassword()),
        },
  );
}

/** Caps the key's grace period; an undefined limit removes it. */
function limited({ graceUntilMs, ...key }: PreviousSiteKey, limit: number | undefined): PreviousSiteKey {
  return graceUntilMs === undefined || limit === undefined
    ? key
    : { ...key, graceUntilMs: Math.min(graceUntilMs, limit) };
}
