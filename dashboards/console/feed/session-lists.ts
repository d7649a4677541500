import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { z } from 'zod';
import { mergeSessions, type SessionEntry, sessionListSchema } from '../../../core/auth/index.ts';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory, stateFile } from '../../../core/base/files/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { type Clock, type Timer, waitAtMost } from '../../../core/base/time/index.ts';
import { USERS } from '../../../core/operations/users.ts';
import type { GatewayClient } from './gateways.ts';

const FILE = 'sessions.json';
const SYNC_MS = 3_000;
/** A request waits for its user's sessions to sync with the gateways only if the last attempt to sync is older than this. */
const STALE_MS = 15_000;
const fileSchema = z.object({
  version: z.literal(1),
  users: z.array(z.tuple([z.string(), sessionListSchema, z.boolean()])),
});

interface Copy {
  sessions: SessionEntry[];
  /** Whether this copy has changes that the KV store lacks. */
  isPending: boolean;
  triedMs: number;
  hasFailed?: boolean;
  watchers: Set<() => void>;
  running?: Promise<void> | undefined;
  timer?: Timer | undefined;
}
type Options = { gateways: Pick<GatewayClient, 'read'>; dataDir?: string | undefined; clock: Clock; log: Logger };

/**
 * This console's copy of each user's sessions. A change applies here first, so logging in and out need no gateway. A copy is
 * merged with the KV store only while its user sends requests or has a stream open, or a change is pending.
 */
export class SessionLists {
  readonly #options: Options;
  readonly #copies = new Map<string, Copy>();
  readonly #saving = serial();
  #isStopped = false;
  /** Whether the site has a replicated KV store. Without one, a merge can never succeed, so no retries are scheduled. */
  #hasStore = true;

  constructor(options: Options) {
    this.#options = options;
  }

  async start(): Promise<void> {
    const { dataDir, log } = this.#options;
    if (dataDir === undefined) return;
    const saved = await stateFile(join(dataDir, FILE), fileSchema, { log }).load();
    for (const [username, sessions, isPending] of saved?.users ?? []) {
      Object.assign(this.#copyOf(username), { sessions, isPending });
      this.#schedule(username);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const { timer } of this.#copies.values()) timer?.cancel();
    await this.#saving.idle();
  }

  of(username: string): readonly SessionEntry[] {
    return this.#copyOf(username).sessions;
  }

  /** Merges `entries` into the local copy of the user's sessions at once. Resolves after the attempt to save that copy to disk. */
  async change(username: string, entries: SessionEntry[]): Promise<void> {
    if (this.#merge(username, entries, true)) void this.#sync(username);
    await this.#saving.idle();
  }

  /** Adds a session that this copy lacks. A gateway is asked first, since a restore may have ended it. */
  async adopt(username: string, entry: SessionEntry): Promise<void> {
    const { gateways, clock } = this.#options;
    const answer = gateways.read(USERS.mergeSessions, { body: { username, sessions: [entry], isLocal: true } });
    await waitAtMost(
      clock,
      SYNC_MS,
      answer.then((stored) => this.change(username, stored)).catch(() => {}),
    );
    await this.change(username, [entry]);
  }

  async refresh(username: string): Promise<void> {
    const ageMs = this.#options.clock.monotonicMs() - this.#copyOf(username).triedMs;
    if (ageMs >= STALE_MS) await waitAtMost(this.#options.clock, SYNC_MS, this.#sync(username));
    else if (ageMs >= SYNC_MS) void this.#sync(username);
  }

  /** Syncs the user's sessions with the KV store, waiting at most SYNC_MS. Returns whether the KV store has every local change. */
  async flush(username: string): Promise<boolean> {
    const copy = this.#copyOf(username);
    const synced = Promise.resolve(copy.running).then(() => this.#sync(username));
    await waitAtMost(this.#options.clock, SYNC_MS, synced);
    return !copy.isPending;
  }

  /** Keeps the user's copy current until the returned function is called. */
  watch(username: string, onChange: () => void): () => void {
    const { watchers } = this.#copyOf(username);
    watchers.add(onChange);
    this.#schedule(username);
    return () => void watchers.delete(onChange);
  }

  #schedule(username: string): void {
    const copy = this.#copyOf(username);
    const isNeeded = (): boolean => !this.#isStopped && this.#hasStore && (copy.isPending || copy.watchers.size > 0);
    if (!isNeeded()) return;
    copy.timer ??= this.#options.clock.setTimer(SYNC_MS, () => {
      copy.timer = undefined;
      if (isNeeded()) void this.#sync(username);
    });
  }

  #sync(username: string): Promise<void> {
    const { gateways, clock, log } = this.#options;
    const copy = this.#copyOf(username);
    const exchange = async (isLocal: boolean): Promise<void> => {
      const body = { username, sessions: copy.isPending ? copy.sessions : [], isLocal };
      const stored = await gateways.read(USERS.mergeSessions, { body });
      [this.#hasStore, copy.hasFailed] = [true, false];
      this.#merge(username, stored, !isDeepStrictEqual(mergeSessions(copy.sessions, stored), stored));
    };
    // A stale list is first merged with a gateway's local replica, which needs no quorum and may know that a session has ended.
    const isStale = copy.hasFailed || clock.monotonicMs() - copy.triedMs >= STALE_MS;
    copy.running ??= Promise.resolve(isStale && exchange(true))
      .then(() => exchange(false))
      .catch((error: unknown) => {
        [this.#hasStore, copy.hasFailed] = [codeOf(error) !== 'CONFIG_INVALID', true];
        log.debug({ reason: messageOf(error) }, 'failed to merge sessions');
      })
      .then(() => {
        [copy.running, copy.triedMs] = [undefined, clock.monotonicMs()];
        this.#schedule(username);
      });
    return copy.running;
  }

  #merge(username: string, entries: SessionEntry[], isPending: boolean): boolean {
    const copy = this.#copyOf(username);
    const sessions = mergeSessions(copy.sessions, entries);
    if (this.#isStopped || (isPending === copy.isPending && isDeepStrictEqual(sessions, copy.sessions))) return false;
    Object.assign(copy, { sessions, isPending });
    for (const watcher of copy.watchers) watcher();
    // A full disk must not keep anyone from logging in.
    void this.#saving(() => this.#save()).catch(this.#warn);
    return true;
  }

  async #save(): Promise<void> {
    const { dataDir } = this.#options;
    if (dataDir === undefined) return;
    await makePrivateDirectory(dataDir);
    const rows = [...this.#copies].map(([username, { sessions, isPending }]) => [username, sessions, isPending]);
    await stateFile(join(dataDir, FILE), fileSchema).save(JSON.stringify({ version: 1, users: rows }));
  }

  #copyOf(username: string): Copy {
    const create = (): Copy => ({ sessions: [], isPending: false, triedMs: -Infinity, watchers: new Set() });
    return this.#copies.getOrInsertComputed(username, create);
  }

  readonly #warn = (error: unknown): undefined =>
    void this.#options.log.warn({ file: FILE, reason: messageOf(error) }, 'failed to save sessions');
}
