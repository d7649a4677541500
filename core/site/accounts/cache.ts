import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Logger } from 'pino';
import { messageOf } from '../../base/errors/index.ts';
import { loadMirrored, makePrivateDirectory, writeMirrored } from '../../base/files/index.ts';
import { serial } from '../../base/structures/index.ts';
import type { Clock, Timer } from '../../base/time/index.ts';
import {
  ACCOUNTS_FILE,
  CACHE_VERSION,
  type CachedMessages,
  LAYERS,
  type Layer,
  readAccountCache,
  writeLayer,
} from './cache-files.ts';

const FOLLOWER_FOLDER = /^((gateway|store)(-\d+)?|console|node)$/;
const RETRY_MS = 5_000;
/** A cache of up to this many messages is a single file. */
const UNLAYERED_MAX = 64;

/** Marks a node that has joined a site, so that its processes refuse logins until a broker has sent them the accounts. */
export function markAccountsPending(dataDir: string): Promise<void> {
  return writeMirrored(join(dataDir, ACCOUNTS_FILE), JSON.stringify({ version: CACHE_VERSION, isPending: true }));
}

/** Reads the account caches of a mesh's gateways, stores and console. Empty unless meshDir is a mesh's data folder. */
export function cachesOfMesh(meshDir: string): ReturnType<typeof readAccountCache>[] {
  if (!existsSync(join(meshDir, 'secrets.json'))) return [];
  const names = readdirSync(meshDir).filter((name) => FOLLOWER_FOLDER.test(name));
  return names.map((name) => readAccountCache(join(meshDir, name)));
}

/** Saves a process's account cache in the background, one write at a time, and retries on a full disk. */
export class AccountCacheWriter {
  readonly #paths: string[];
  readonly #messages: CachedMessages;
  readonly #clock: Clock;
  readonly #log: Pick<Logger, 'warn'> | undefined;
  readonly #queue = serial();
  /** The files in force, from the base upwards. */
  #layers: Layer[] = [];
  /** The topics to save. Undefined stands for all. */
  #unsaved = new Set<string | undefined>();
  #isQueued = false;
  #retry: Timer | undefined;

  constructor(dataDir: string, messages: CachedMessages, deps: { clock: Clock; log?: Pick<Logger, 'warn'> }) {
    this.#paths = LAYERS.map(({ name }) => join(dataDir, name));
    this.#messages = messages;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /** Continues the intact cache that was read from this folder, and restores each file from its mirror, or the reverse. */
  repair({ layers = [], version }: CachedMessages = this.#messages): void {
    this.#layers = layers;
    for (const path of this.#paths)
      void this.#queue(() => loadMirrored(path, () => {}, { log: this.#log })).catch(() => {});
    if (version !== CACHE_VERSION) this.save();
  }

  /** Call after each change to the messages. Without a topic, it writes them all. */
  save(topic?: string): void {
    this.#unsaved.add(topic);
    this.#writeSoon();
  }

  async idle(): Promise<void> {
    await this.#queue.idle();
  }

  async stop(): Promise<void> {
    await this.#queue.idle();
    if (this.#unsaved.size > 0) this.#writeSoon();
    await this.#queue.idle();
    this.#retry?.cancel();
  }

  #writeSoon(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    void this.#queue(async () => {
      this.#isQueued = false;
      this.#retry?.cancel();
      const changed = this.#unsaved;
      this.#unsaved = new Set();
      try {
        await this.#write(changed);
      } catch (error) {
        // The file may have been replaced all the same. With these topics, the next write goes to it again, or to one below it.
        for (const topic of changed) this.#unsaved.add(topic);
        this.#log?.warn({ reason: messageOf(error) }, 'could not save the account cache; retrying');
        this.#retry = this.#clock.setTimer(RETRY_MS, () => this.#writeSoon());
      }
    });
  }

  /** Writes the smallest layer that has room for the changes, its own messages and those of the layers above it. */
  async #write(changed: ReadonlySet<string | undefined>): Promise<void> {
    if (changed.has(undefined) || this.#layers.length === 0) return this.#writeBase();
    const topics = new Set(changed as ReadonlySet<string>);
    for (const [level, { messagesMax }] of [...LAYERS.entries()].slice(1).reverse()) {
      for (const topic of this.#layers.find((layer) => layer.level === level)?.topics ?? []) topics.add(topic);
      if (topics.size > messagesMax) continue;
      const below = this.#layers.filter((layer) => layer.level < level);
      const payloads = Array.from(topics, (topic): [string, Buffer] => [topic, this.#messages.get(topic) as Buffer]);
      const id = await writeLayer(this.#paths[level] as string, payloads, { on: below.at(-1)?.id });
      this.#layers = [...below, { level, id: id as string, topics: [...topics] }];
      return;
    }
    await this.#writeBase();
  }

  async #writeBase(): Promise<void> {
    const [base, ...upper] = this.#paths as [string, ...string[]];
    await makePrivateDirectory(dirname(base));
    const isAlone = this.#messages.size <= UNLAYERED_MAX;
    // A base may promise layers only once they are readable, and they may be emptied only once the base has their messages.
    if (isAlone || this.#layers.length === 0) await writeLayer(base, this.#messages, { isAlone: true });
    if (!isAlone && this.#layers.length === 0) for (const path of upper) await writeLayer(path, [], {});
    const id = isAlone ? undefined : await writeLayer(base, this.#messages, {});
    this.#layers = id === undefined ? [] : [{ level: 0, id, topics: [] }];
  }
}
