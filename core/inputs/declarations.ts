import { isDeepStrictEqual } from 'node:util';
import { type Basis, type ClockEra, countWork, type InputMessage, spend } from '../protocol/index.ts';

/** Stores declarations: facts from earlier messages that later ones rely on, such as units and Sparkplug aliases. Values are JSON. */
export interface DeclarationStore {
  /** Changes whenever a value does. */
  readonly revision: number;
  get(scope: string, name: string): unknown;
  /** An undefined value deletes the entry. Throws a LatticeError if a size limit is reached. */
  set(scope: string, name: string, value: unknown): void;
  /** The devices that have entries in a sub-scope `{scope}\0{device}`, such as those behind a Zigbee2MQTT bridge. */
  devicesOf(scope: string): ReadonlySet<string>;
  /** When the device (`site/device`) last reported a new value for the field; undefined if it has no such field. */
  changedMs?(device: string, name: string): number | undefined;
  /** The current time, on the same clock as the messages' receive times. */
  nowMs?(): number;
}

/** The prefix of a device's own scope, `device/{site}/{device}`, whose entries are deleted with the device. */
export const DEVICE_SCOPE = 'device/';
/** The key prefix for a stored value's earlier versions. The current value stays in its own entry. */
export const HISTORY_PREFIX = '\0';

type Timing = Pick<InputMessage, 'receivedMs' | 'arrivedMs' | 'isTrial'> & { era?: ClockEra | undefined };
type Version = [sinceMs: number, value?: unknown];
type History = [currentSinceMs: number, ...earlier: Version[]];

const EARLIER_VERSIONS_MAX = 3;
/** The tolerated clock skew. A stored value dated further in the future indicates a wrong clock, so its version history is discarded. */
const CLOCK_SKEW_MS_MAX = 5_000;
/** A decoding result is not cached if it took more than this many reads of declarations (facts stored from earlier messages). */
const RECORDED_READS_MAX = 256;
/** The estimated CPU cost of one store read or write, in the work units with which `spend` and `countWork` measure decoding. */
const WORK = { read: 4, write: 50 };
/** Limits on each account's in-memory decoder state. An entry counts as the size of the message that set it. */
const RECENT = { entriesMax: 10_000, bytesMax: 8 * 1_024 * 1_024 };

/** One message's access to the declaration store. It records the reads, so that a cached decoding plan can be invalidated. */
export class Access implements Basis {
  readonly receivedMs: number;
  readonly isTrial: boolean;
  values: unknown[] = [];
  isReusable = true;
  /** Scope, name and value of each read. It grows by `concat`, because cached plans keep it and `push` reserves 16 spare elements. */
  #reads: unknown[] = [];
  #revision = -1;
  readonly #store: DeclarationStore;
  readonly #isRecorded: boolean;

  constructor(store: DeclarationStore, message: Timing, isRecorded: boolean) {
    this.#store = store;
    // Apply the broker's later clock correction, or a message received with a clock in 1970 would precede every declaration.
    this.receivedMs = (message.arrivedMs ?? message.receivedMs) + (message.era?.offsetsMs.at(-1) ?? 0);
    this.isTrial = message.isTrial === true;
    this.#isRecorded = isRecorded;
  }

  get store(): DeclarationStore {
    return this.#store;
  }

  /** The declarations that the decoding result depends on; undefined if it depends on the message alone. */
  get basis(): Basis | undefined {
    return this.#isRecorded && (this.#reads.length > 0 || !this.isReusable) ? this : undefined;
  }

  read(scope: string, name: string): unknown {
    const value = this.store.get(scope, name);
    countWork(WORK.read);
    if (this.#reads.length > 3 * RECORDED_READS_MAX) this.isReusable = false;
    if (this.#isRecorded && this.isReusable) this.#reads = this.#reads.concat([scope, name, value]);
    return value;
  }

  write(scope: string, name: string, value: unknown): void {
    countWork(WORK.write);
    if (!this.isTrial) this.store.set(scope, name, value);
  }

  noteUsed<T>(value: T): T {
    if (this.#isRecorded && this.isReusable) this.values = this.values.concat([value]);
    return value;
  }

  isCurrent(): boolean {
    const { store } = this;
    if (this.#revision === store.revision) return true;
    const reads = this.#reads;
    for (let at = 0; at < reads.length; at += 3) {
      if (store.get(reads[at] as string, reads[at + 1] as string) !== reads[at + 2]) return false;
    }
    this.#revision = store.revision;
    return true;
  }
}

/**
 * Versioned decoder state (units, aliases) for one account, decoder and shard key, as of a message's receive time. A message that
 * is replayed after a crash or failover therefore decodes the same, and cannot overwrite newer state.
 */
export class Declarations {
  readonly #access: Access;
  readonly #scope: string;

  constructor(access: Access, scope: string) {
    this.#access = access;
    this.#scope = scope;
  }

  /** The declarations of one device behind a hub. */
  of(device: string): Declarations {
    return new Declarations(this.#access, `${this.#scope}\0${device}`);
  }

  /** The devices that have a current or past declaration in their own sub-scope, which `this.of(device)` opens. */
  get devices(): ReadonlySet<string> {
    return this.#access.store.devicesOf(this.#scope);
  }

  /** Whether the declaration has a value now or in its history. */
  isKnown(name: string): boolean {
    return this.#versions(name).some(([, value]) => value !== undefined);
  }

  /** Deletes a declaration. Its history stays for replayed messages, until this is called again at least `keepMs` later. */
  delete(name: string, keepMs: number): void {
    const access = this.#access;
    const [sinceMs, value] = this.#versions(name).at(-1) as Version;
    if (value !== undefined && keepMs > 0) this.set(name, undefined);
    else if (sinceMs <= access.receivedMs - keepMs)
      for (const each of [name, HISTORY_PREFIX + name]) access.write(this.#scope, each, undefined);
  }

  get<T>(name: string, atMs = this.#access.receivedMs): T | undefined {
    spend(WORK.read + name.length / 8, 'declarations');
    const access = this.#access;
    const versions = this.#versions(name);
    const version = versions.findLast(([sinceMs]) => sinceMs <= atMs);
    if (version !== versions.at(-1)) access.isReusable = false;
    return access.noteUsed(version?.[1] as T | undefined);
  }

  /** The value as of just before this message. */
  previous<T>(name: string): T | undefined {
    return this.get(name, this.#access.receivedMs - 1);
  }

  /** The newest value, even if it was declared after this message. */
  latest<T>(name: string): T | undefined {
    return this.#access.noteUsed(this.#access.read(this.#scope, name) as T | undefined);
  }

  /** Writes a value without a version history, for state that changes with most messages. Read it with `latest`. */
  put(name: string, value: unknown): void {
    this.#access.isReusable = false;
    this.#access.write(this.#scope, name, value);
  }

  set(name: string, value: unknown): void {
    if (isDeepStrictEqual(this.get(name), value)) return;
    const { receivedMs } = this.#access;
    const versions = this.#versions(name);
    const later = versions.filter(([sinceMs]) => sinceMs > receivedMs);
    if (later[0] !== undefined && isDeepStrictEqual(later[0][1], value)) later.shift();
    this.#save(name, [...versions.filter(([sinceMs]) => sinceMs < receivedMs), [receivedMs, value], ...later]);
  }

  /** Returns a declaration's versions, oldest first. A value without a history counts as having always been in force. */
  #versions(name: string): Version[] {
    const access = this.#access;
    const value = access.read(this.#scope, name);
    const history = access.read(this.#scope, HISTORY_PREFIX + name);
    const [sinceMs, ...earlier] = (Array.isArray(history) ? history : [0]) as History;
    if (sinceMs <= access.receivedMs || sinceMs <= (access.store.nowMs?.() ?? sinceMs) + CLOCK_SKEW_MS_MAX) {
      return [...earlier, [sinceMs, value]];
    }
    access.write(this.#scope, HISTORY_PREFIX + name, [0]);
    return [[0, value]];
  }

  #save(name: string, versions: Version[]): void {
    const access = this.#access;
    const [sinceMs, value] = versions.pop() as Version;
    access.isReusable = false;
    access.write(this.#scope, name, value);
    const known = versions.filter(([, each], at) => at > 0 || each !== undefined);
    // Drop the oldest versions until the history fits the size limit. The oldest remaining one then covers all earlier times.
    for (let from = Math.max(0, known.length - EARLIER_VERSIONS_MAX); from <= known.length; from++) {
      const earlier = known.slice(from).map(([ms, each], at): Version => {
        const startMs = at === 0 && from > 0 ? 0 : ms;
        return each === undefined ? [startMs] : [startMs, each];
      });
      try {
        access.write(this.#scope, HISTORY_PREFIX + name, [sinceMs, ...earlier]);
        return;
      } catch {
        // The history is too large; try a shorter one. The current value is already saved.
      }
    }
  }
}

type Recent = Pick<Declarations, 'get' | 'set'>;
export type Recents = Map<string, { bytes: number; entries: Map<string, [value: unknown, bytes: number]> }>;

/** Gives a decoder unversioned state that is local to this process. Using it makes the result uncacheable. */
export function recentOf(access: Access, all: Recents, message: InputMessage, scope: string): Recent {
  return {
    get<T>(name: string): T | undefined {
      access.isReusable = false;
      return all.get(message.account)?.entries.get(`${scope}\0${name}`)?.[0] as T | undefined;
    },
    set(name, value) {
      access.isReusable = false;
      if (access.isTrial) return;
      const own = all.getOrInsertComputed(message.account, () => ({ bytes: 0, entries: new Map() }));
      const [key, bytes] = [`${scope}\0${name}`, message.topic.length + message.payload.length];
      own.bytes += bytes - (own.entries.get(key)?.[1] ?? 0);
      for (const [oldest, [, freed]] of own.entries.set(key, [value, bytes])) {
        if (own.bytes <= RECENT.bytesMax && own.entries.size <= RECENT.entriesMax) break;
        own.entries.delete(oldest);
        own.bytes -= freed;
      }
    },
  };
}

/** Creates a declaration store that is kept only in memory, and has no size limits. */
export function volatileStore(): DeclarationStore {
  const entries = new Map<string, unknown>();
  const devices = new Map<string, Set<string>>();
  const store = {
    revision: 0,
    get: (scope: string, name: string) => entries.get(`${scope}\0${name}`),
    devicesOf: (scope: string) => devices.getOrInsertComputed(scope, () => new Set<string>()),
    set(scope: string, name: string, value: unknown): void {
      store.revision++;
      entries.set(`${scope}\0${name}`, value);
      const [hub = '', device] = scope.split(/\0(.*)/s);
      if (device !== undefined) store.devicesOf(hub).add(device);
    },
  };
  return store;
}
