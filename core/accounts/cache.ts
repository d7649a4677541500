import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Logger } from 'pino';
import { z } from 'zod';
import { errnoOf, messageOf, unsupportedFormat } from '../errors/index.ts';
import {
  isRefusedData,
  jsonFields,
  loadMirrored,
  makePrivateDirectory,
  readMirrored,
  unknownVersion,
  versioned,
  writeMirrored,
} from '../files/index.ts';
import { serial } from '../structures/index.ts';
import type { Clock, Timer } from '../time/index.ts';

export const ACCOUNTS_FILE = versioned('accounts.json');
const FOLLOWER_FOLDER = /^((gateway|store)(-\d+)?|console|node)$/;
const RETRY_MS = 5_000;
/** Payloads in base64, by topic. */
const cacheSchema = z.object({ version: z.literal(1), messages: z.record(z.string(), z.string()) });

export type CachedMessages = Map<string, Buffer>;

/** Reads a process's cached account records and lock-outs, by topic. Throws only for a newer format or a wrong key. */
export function readAccountCache(dataDir: string): CachedMessages | 'missing' | 'pending' | 'damaged' {
  const file = join(dataDir, ACCOUNTS_FILE);
  try {
    const cache = jsonFields(readMirrored(file));
    const unknown = unknownVersion(cache['version'] ?? 1, [1]);
    if (unknown !== undefined) throw unsupportedFormat(file, unknown);
    if (cache['isPending'] === true) return 'pending';
    const { messages } = cacheSchema.parse(cache);
    return new Map(Object.entries(messages).map(([topic, text]) => [topic, Buffer.from(text, 'base64')]));
  } catch (error) {
    if (isRefusedData(error)) throw error;
    return errnoOf(error) === 'ENOENT' ? 'missing' : 'damaged';
  }
}

/** Marks a node that has joined a site, so that its processes refuse logins until a broker has sent them the accounts. */
export function markAccountsPending(dataDir: string): Promise<void> {
  return writeMirrored(join(dataDir, ACCOUNTS_FILE), JSON.stringify({ version: 1, isPending: true }));
}

/** Reads the account caches of a mesh's gateways, stores and console. Empty unless meshDir is a mesh's data folder. */
export function cachesOfMesh(meshDir: string): ReturnType<typeof readAccountCache>[] {
  if (!existsSync(join(meshDir, 'secrets.json'))) return [];
  const names = readdirSync(meshDir).filter((name) => FOLLOWER_FOLDER.test(name));
  return names.map((name) => readAccountCache(join(meshDir, name)));
}

/** Saves a process's account cache in the background, one write at a time, and retries on a full disk. */
export class AccountCacheWriter {
  readonly #file: string;
  readonly #messages: CachedMessages;
  readonly #clock: Clock;
  readonly #log: Pick<Logger, 'warn'> | undefined;
  readonly #queue = serial();
  #isQueued = false;
  #retry: Timer | undefined;

  constructor(dataDir: string, messages: CachedMessages, deps: { clock: Clock; log?: Pick<Logger, 'warn'> }) {
    this.#file = join(dataDir, ACCOUNTS_FILE);
    this.#messages = messages;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /** Restores the file from its mirror, or the reverse. */
  repair(): void {
    void this.#queue(() => loadMirrored(this.#file, String, { log: this.#log })).catch(() => {});
  }

  /** Call after each change to the messages. */
  save(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    void this.#queue(() => this.#write());
  }

  async idle(): Promise<void> {
    await this.#queue.idle();
  }

  async stop(): Promise<void> {
    await this.#queue.idle();
    this.#retry?.cancel();
  }

  async #write(): Promise<void> {
    this.#isQueued = false;
    this.#retry?.cancel();
    const messages = Object.fromEntries([...this.#messages].map(([topic, bytes]) => [topic, bytes.toString('base64')]));
    try {
      await makePrivateDirectory(dirname(this.#file));
      await writeMirrored(this.#file, JSON.stringify({ version: 1, messages }));
    } catch (error) {
      this.#log?.warn({ reason: messageOf(error) }, 'could not save the account cache; retrying');
      this.#retry = this.#clock.setTimer(RETRY_MS, () => this.save());
    }
  }
}
