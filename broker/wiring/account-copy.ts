import { dirname, join, resolve } from 'node:path';
import type { Logger } from 'pino';
import { accountTopic, allSiteKeys, decodeStoredAccount } from '../../core/auth/index.ts';
import { shellQuote } from '../../core/base/command/shell-quote.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { type Clock, HLC_COUNTS } from '../../core/base/time/index.ts';
import { parseMeshTopic } from '../../core/protocol/index.ts';
import {
  ACCOUNTS_FILE,
  AccountCacheWriter,
  type CachedMessages,
  cachesOfMesh,
  issuedSinceIn,
  readAccountCache,
} from '../../core/site/accounts/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import type { Retained, RetainedStore } from '../persistence/state/index.ts';

/*
 * Account records and lock-outs are retained messages, so a damaged journal or checkpoint could undo a revocation. The broker
 * therefore also saves them in accounts.json and restores missing ones at startup.
 */

type Scope = Pick<BrokerConfig, 'id' | 'site' | 'dataDir' | 'siteKey' | 'previousSiteKeys'> & {
  clock: Clock;
  log: Logger;
};

/** The broker's backup of the accounts, in accounts.json. If that is missing, other components' caches are read. */
export class AccountCopy {
  readonly #scope: Scope;
  readonly #own: CachedMessages | undefined;
  readonly #others: CachedMessages[];
  readonly #messages: CachedMessages = new Map();
  readonly #writer: AccountCacheWriter;
  #isStopped = false;

  /** Writes nothing. Throws FORMAT_UNSUPPORTED. */
  constructor(scope: Scope) {
    const own = readAccountCache(scope.dataDir);
    this.#scope = scope;
    this.#own = typeof own === 'string' ? undefined : own;
    this.#others = this.#own === undefined ? cachesBeside(scope.dataDir) : [];
    this.#writer = new AccountCacheWriter(scope.dataDir, this.#messages, scope);
  }

  #assertRecoverable(): void {
    if (this.#own !== undefined || this.#others.length > 0) return;
    const { dataDir } = this.#scope;
    const command = `echo '{"version":2,"messages":{}}' > ${shellQuote(join(dataDir, ACCOUNTS_FILE))}`;
    throw new LatticeError(
      'DATA_DAMAGED',
      `The journal or checkpoint in ${dataDir} is damaged, and may have held revocations.`,
      {
        remedy: `Copy accounts*.json there from a gateway. Or, to accept that removed devices and old passwords may work again, run: ${command}`,
      },
    );
  }

  /** Merges the saved messages into the recovered state, and from then on saves each change. Throws DATA_DAMAGED if accounts may be lost. */
  async start(retained: RetainedStore, hasLostState: boolean): Promise<void> {
    if (hasLostState) this.#assertRecoverable();
    const present = new Map<string, Retained>();
    const note = (entry: Retained): boolean => {
      const { topic, payload } = entry;
      if (!this.#isRecord(topic) && !this.#isLockOut(topic)) return false;
      present.set(topic, entry);
      const saved = this.#messages.get(topic);
      // Keep the saved record if it is newer: a peer that missed a change can send an older one. The account directory does the
      // same.
      if (saved?.equals(payload) || (saved && this.#isRecord(topic) && this.#isNewer(topic, saved, payload)))
        return false;
      this.#messages.set(topic, Buffer.from(payload));
      return true;
    };
    for (const entry of retained.entries()) note(entry);
    retained.onChange((_, added) => added && !this.#isStopped && note(added) && this.#writer.save(added.topic));
    for (const [topic, payload] of [...(this.#own ?? []), ...this.#others.flatMap((cache) => [...cache])]) {
      // Use another component's cached lock-outs only after data loss: if it was offline, they may since have been lifted.
      const isTrusted = this.#isRecord(topic) || (this.#isLockOut(topic) && (this.#own !== undefined || hasLostState));
      const entry = present.get(topic);
      if (!isTrusted || entry?.payload.equals(payload) || !this.#isNewer(topic, payload, entry?.payload)) continue;
      // Use the lowest timestamp that wins locally, so that the restored entry cannot override a change that this broker missed.
      const stampMs = (entry?.stampMs ?? 1) + 1 / HLC_COUNTS;
      retained.merge({ topic, payload, qos: 1, stampMs, stampBroker: this.#scope.id });
      this.#scope.log.warn({ topic }, `restored an account from ${ACCOUNTS_FILE}`);
    }
    // A later merge of the files needs a message for each of their topics, even for a lock-out that was lifted.
    for (const [topic, payload] of this.#own ?? []) if (!this.#messages.has(topic)) this.#messages.set(topic, payload);
    const isSaved = ([topic, payload]: [string, Buffer]): boolean => this.#own?.get(topic)?.equals(payload) === true;
    if (this.#own !== undefined && [...this.#messages].every(isSaved)) this.#writer.repair(this.#own);
    else this.#writer.save();
    await this.#writer.idle();
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#writer.stop();
  }

  #isRecord(topic: string): boolean {
    return topic.startsWith('lattice/v1/') && topic.startsWith(accountTopic(this.#scope.site, ''));
  }

  #isLockOut(topic: string): boolean {
    return topic.endsWith('/access') && parseMeshTopic(topic)?.site === this.#scope.site;
  }

  /** Whether `payload` supersedes `other`. Account records compare by update time; lock-outs have none, so the stricter one wins. */
  #isNewer(topic: string, payload: Buffer, other: Buffer | undefined): boolean {
    const rank = (bytes: Buffer | undefined): number =>
      (bytes && (this.#isRecord(topic) ? this.#updatedMs(topic, bytes) : issuedSinceIn(bytes))) ?? -1;
    return rank(payload) > rank(other);
  }

  #updatedMs(topic: string, payload: Buffer): number | undefined {
    for (const siteKey of allSiteKeys(this.#scope)) {
      try {
        return decodeStoredAccount(siteKey, topic, payload).updatedMs;
      } catch {
        // Try the next key.
      }
    }
    return undefined;
  }
}

/** The other components' intact account caches. If all are missing, no account was ever created, which counts as an empty cache. */
function cachesBeside(dataDir: string): CachedMessages[] {
  const caches = cachesOfMesh(dirname(resolve(dataDir)));
  const intact = caches.filter((cache) => typeof cache !== 'string');
  return caches.length > 0 && caches.every((cache) => cache === 'missing') ? [new Map()] : intact;
}
