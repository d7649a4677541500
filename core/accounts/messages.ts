import type { Logger } from 'pino';
import { type AccountDirectory, accountKeysOf, accountTopic, decodeAccount, type KeySource } from '../auth/index.ts';
import { messageOf } from '../errors/index.ts';
import { deviceAccessSchema, meshFilter, parseMeshTopic } from '../protocol/index.ts';

export interface AccountScope extends KeySource {
  site: string;
  directory: AccountDirectory;
  log?: Pick<Logger, 'warn'>;
}

/** The retained topics that hold a site's account records and device lock-outs. */
export function accountFilters(site: string): string[] {
  return [accountTopic(site, '+'), meshFilter({ site, kind: 'access' })];
}

/** Applies a message on one of those topics and ignores any other. Returns whether the directory changed. */
export function applyAccountMessage(scope: AccountScope, topic: string, payload: Buffer): boolean {
  const { site, directory, log } = scope;
  const prefix = accountTopic(site, '');
  if (!topic.startsWith(prefix)) {
    const mesh = topic.endsWith('/access') ? parseMeshTopic(topic) : undefined;
    return mesh?.site === site && directory.setLockOut(mesh.device, issuedSinceIn(payload));
  }
  try {
    const record = decodeAccount(accountKeysOf(scope)[0] as string, topic, payload);
    return directory.setRecord(decodeURIComponent(topic.slice(prefix.length)), record);
  } catch (error) {
    log?.warn({ topic, reason: messageOf(error) }, 'ignored an invalid account record');
    return false;
  }
}

function issuedSinceIn(payload: Buffer): number | undefined {
  if (payload.length === 0) return undefined;
  try {
    return deviceAccessSchema.parse(JSON.parse(payload.toString('utf8'))).issuedSince;
  } catch {
    // A malformed lock-out still revokes the plain derived password.
    return 0;
  }
}
