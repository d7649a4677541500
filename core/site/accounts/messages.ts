import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { type AccountDirectory, accountKeysOf, accountTopic, decodeAccount, type KeySource } from '../../auth/index.ts';
import { messageOf } from '../../base/errors/index.ts';
import { deviceAccessSchema, meshFilter, parseMeshTopic } from '../../protocol/index.ts';

export interface AccountScope extends KeySource {
  site: string;
  directory: AccountDirectory;
  log?: Pick<Logger, 'warn'>;
}

export function accountFilters(site: string): string[] {
  return [accountTopic(site, '+'), meshFilter({ site, kind: 'access' })];
}

/**
 * Applies an account or lock-out message and ignores others. Returns whether to cache it: it changed a lock-out, or is now the
 * account's record. Previous site keys decrypt only cached messages, never those from the network.
 */
export function applyAccountMessage(scope: AccountScope, topic: string, payload: Buffer, isCached = false): boolean {
  const { site, directory, log } = scope;
  const prefix = accountTopic(site, '');
  if (!topic.startsWith(prefix)) {
    const mesh = topic.endsWith('/access') ? parseMeshTopic(topic) : undefined;
    return mesh?.site === site && directory.setLockOut(mesh.device, issuedSinceIn(payload));
  }
  let fault: unknown;
  for (const key of accountKeysOf(scope).slice(0, isCached ? undefined : 1)) {
    try {
      const [name, record] = [decodeURIComponent(topic.slice(prefix.length)), decodeAccount(key, topic, payload)];
      directory.setRecord(name, record);
      return isDeepStrictEqual(directory.records.get(name), record);
    } catch (error) {
      fault ??= error;
    }
  }
  log?.warn({ topic, reason: messageOf(fault) }, 'ignored an invalid account record');
  return false;
}

/** Parses a lock-out message. Returns the oldest password creation time (Unix seconds) still accepted; undefined if it was lifted. */
export function issuedSinceIn(payload: Buffer): number | undefined {
  if (payload.length === 0) return undefined;
  try {
    return deviceAccessSchema.parse(JSON.parse(payload.toString('utf8'))).issuedSince;
  } catch {
    // Treat a malformed lock-out as 0, which still revokes the device's password that has no creation time.
    return 0;
  }
}
