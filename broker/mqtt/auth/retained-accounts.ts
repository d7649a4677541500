import { isDeepStrictEqual } from 'node:util';
import {
  type AccountRecord,
  accountKeyOf,
  accountTopic,
  allSiteKeys,
  decodeAccount,
  decodeStoredAccount,
  encodeAccount,
  mergeRecords,
} from '../../../core/auth/index.ts';
import { HLC_COUNTS } from '../../../core/base/time/index.ts';
import { type AccountScope, accountFilters, applyAccountMessage } from '../../../core/site/accounts/index.ts';
import type { BrokerRecord, Retained, RetainedStore } from '../../persistence/state/index.ts';

type Scope = AccountScope & { siteKey: string };

export interface RetainedAccounts {
  upgrade(): BrokerRecord[];
  /** Called when the retained record becomes one that peers or subscribers may not have been sent. */
  onMerged?: (topic: string, payload: Buffer) => void;
}

/**
 * Keeps the account directory in sync with the retained account records, so that logins need no other process. Call it before the
 * journal is replayed. Records in an old format or under an old site key are accepted until `upgrade`, which returns re-encoded
 * ones to commit.
 */
export function followRetainedAccounts(
  retained: Pick<RetainedStore, 'matching' | 'onChange' | 'resolve' | 'wins'>,
  scope: Scope,
): RetainedAccounts {
  const prefix = accountTopic(scope.site, '');
  let outdated: Map<Buffer, AccountRecord> | undefined = new Map();
  const apply = ({ topic, payload }: { topic: string; payload: Buffer }): void => {
    const record = outdated && topic.startsWith(prefix) ? outdatedRecord(scope, topic, payload) : undefined;
    if (record === undefined) return void applyAccountMessage(scope, topic, payload);
    outdated?.set(payload, record);
    scope.directory.setRecord(decodeURIComponent(topic.slice(prefix.length)), record);
  };
  for (const filter of accountFilters(scope.site)) for (const entry of retained.matching(filter)) apply(entry);
  retained.onChange((_, added) => added && apply(added));
  const decode = ({ topic, payload }: Retained): AccountRecord | undefined => {
    try {
      return decodeAccount(accountKeyOf(scope.siteKey), topic, payload);
    } catch {
      return outdated && outdatedRecord(scope, topic, payload);
    }
  };
  retained.resolve = (entry, present) => {
    const kept = entry.topic.startsWith(prefix) && entry.payload.length > 0 ? decode(present) : undefined;
    if (kept === undefined) return undefined;
    const next = decode(entry);
    // A peer's stream may still hold records under a previous site key. The peer has re-encrypted them, and anti-entropy brings those.
    if (next === undefined) return 'ignore';
    const [merged, isLater] = [mergeRecords(kept, next), retained.wins(entry)];
    if (merged === kept) {
      // With equal `updatedMs`, reject a differing record only if a client published it. For a peer's record the message timestamp decides:
      // if each broker kept its own record, they would keep sending them to each other.
      const isTie = entry.publisher === undefined ? mergeRecords(next, kept) === next : isDeepStrictEqual(next, kept);
      return isLater && !isTie ? present.payload : undefined;
    }
    if (merged === next && isLater) return undefined;
    const payload = encodeAccount(scope.siteKey, entry.topic, merged);
    accounts.onMerged?.(entry.topic, payload);
    return payload;
  };
  const accounts: RetainedAccounts = {
    upgrade() {
      const records = outdated;
      outdated = undefined;
      return [...retained.matching(`${prefix}+`)].flatMap(({ topic, payload, qos, stampMs, stampBroker }) => {
        const record = records?.get(payload);
        if (record === undefined) return [];
        // Advance the timestamp by one tick, not to now, so that an offline broker cannot override a change that it missed.
        const stamp = { stampMs: stampMs + 1 / HLC_COUNTS, stampBroker };
        return { kind: 'retained', topic, qos, ...stamp, payload: encodeAccount(scope.siteKey, topic, record) };
      });
    },
  };
  return accounts;
}

/** Decodes an account record that needs rewriting: it has format version 1 or was encoded with a previous site key. */
function outdatedRecord(scope: Scope, topic: string, payload: Buffer): AccountRecord | undefined {
  for (const siteKey of allSiteKeys(scope).slice(payload[0] === 1 ? 0 : 1)) {
    try {
      return decodeStoredAccount(siteKey, topic, payload);
    } catch {
      // Try the next key.
    }
  }
  return undefined;
}
