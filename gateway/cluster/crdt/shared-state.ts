import { setImmediate as turn } from 'node:timers/promises';
import { ByteReader, ByteWriter } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { randomDigits } from '../../../core/base/random/index.ts';
import { delay, repeat, type Timer } from '../../../core/base/time/index.ts';
import { nodeLogFs } from '../../../core/base/wal/index.ts';
import { Checkpointer } from './checkpointer.ts';
import { isStorable, readVector, VALUE_BYTES_MAX, writeVector } from './codec/index.ts';
import {
  type Delta,
  dominates,
  NAME_BYTES_MAX,
  type Place,
  type ReplicaId,
  type State,
  type StateValue,
  type VersionVector,
} from './core/index.ts';
import type { SharedStateCounters, SharedStateOptions } from './options.ts';
import { checkpointFrames, StateStore } from './storage/index.ts';
import {
  INTRODUCTIONS,
  isSite,
  SYNC_DEFAULTS,
  type SyncEffect,
  type SyncEvent,
  type SyncMessage,
  SyncNode,
  type SyncRefusal,
} from './sync/index.ts';
import { DocRef } from './types/index.ts';

const TICK_MS = 500;
/** The tick interval without peers, when a tick only checks for timestamps from a wrong clock. */
const LONE_TICK_MS = 1_000;
/** How long a peer's writes to `lazyCollections` may stay unsaved. The peer has them on disk, and resends them after a crash. */
const LAZY_MS = 5_000;
/** After no flush for this many times `flushIntervalMs`, the next flush starts without the usual delay, which saves a wakeup. */
const IDLE_INTERVALS = 10;
/** The pause after a failed flush. It is long because each retry encodes every unsaved write, and a disk may fail for days. */
const RETRY_MS = 1_000;
const DURABLE_POLL_MS = 20;
/** Time allowed for the final flush on stop. */
const STOP_TIMEOUT_MS = 1_000;
const CHECKPOINT_TIMEOUT_MS = 60_000;
/** After a peer has connected, readers wait at most this long for its writes. */
const CATCH_UP_MS_MAX = 10_000;

/**
 * One gateway's replica of the shared CRDT state. It is always readable and writable locally, persisted by group commit, and
 * replicated to peers. Writes are replicated only once they are durable.
 */
export class SharedState {
  readonly counters: SharedStateCounters = {
    refused: { unknownReplica: 0, futureStamp: 0, invalid: 0, tooLarge: 0, unknownPeer: 0 },
    persistFailures: 0,
    renamed: 0,
    diverged: 0,
    checkpoints: 0,
  };
  readonly #options: SharedStateOptions;
  readonly #store: StateStore;
  readonly #node: SyncNode;
  readonly #checkpointer: Checkpointer;
  /** The periodic tick timer; set from `start` to `stop`. */
  #ticks: Timer | undefined;
  #peers: readonly string[] = [];
  #catchUpEndMs = Number.NEGATIVE_INFINITY;
  #lazyUntilMs: number | undefined;
  #isStopped = false;
  #flushTimer: Timer | undefined;
  #flushedMs = Number.POSITIVE_INFINITY;

  private constructor(options: SharedStateOptions, store: StateStore) {
    this.#options = options;
    this.#store = store;
    const { site, name, random, hlc, isAgreed, pullIntervalMs } = options;
    this.#node = new SyncNode(
      { ...SYNC_DEFAULTS, site, name, pullIntervalMs },
      {
        state: store.state,
        random: random.fork('state sync'),
        isAgreed,
        acceptsTimestamp: (stampMs, peer) => hlc.receive(stampMs, peer),
        newReplica: () => newReplica(options),
      },
      store.state.vector(),
    );
    this.#checkpointer = new Checkpointer({
      store,
      log: options.log,
      counters: this.counters,
      durable: () => this.#node.durable,
      flushed: () => this.flushed(CHECKPOINT_TIMEOUT_MS),
    });
  }

  static async open(options: SharedStateOptions): Promise<SharedState> {
    const { directory, clock, hlc, log } = options;
    const store = await StateStore.open(
      {
        directory,
        log,
        turn: () => turn(),
        onDamage: options.onDamage,
        stampMs: () => hlc.now(),
        acceptedMsMax: () => hlc.believedMsMax,
        newReplica: () => newReplica(options),
      },
      { clock, fs: nodeLogFs },
    );
    hlc.restore(Math.min(store.state.newestMs, hlc.believedMsMax));
    return new SharedState(options, store);
  }

  get state(): State {
    return this.#store.state;
  }

  /** Whether the state is causally consistent; false while a large delta is being joined. */
  get isWhole(): boolean {
    return this.#node.isWhole;
  }

  /** Whether a peer gateway has just connected and may still have writes that this one lacks. */
  get isCatchingUp(): boolean {
    return this.#options.clock.monotonicMs() < this.#catchUpEndMs && !(this.isWhole && this.#node.isUpToDate);
  }

  /** Undefined until the members are known. */
  get otherGateways(): string[] | undefined {
    return this.#node.stability.required?.filter((name) => !isSite(name));
  }

  /**
   * `peers`: how many other gateways the site has (undefined until the members are known). `reachable`: how many are connected.
   * `isUpToDate`: whether this replica has the writes of its connected peers.
   */
  get progress(): { peers: number | undefined; reachable: number; isUpToDate: boolean } {
    const isGateway = (name: string): boolean => !isSite(name);
    return {
      peers: this.otherGateways?.length,
      reachable: this.#peers.filter(isGateway).length,
      isUpToDate: this.isWhole && this.#node.isUpToDate,
    };
  }

  /**
   * Whether this replica has the site's established state. False while every replica of the site that it knows of is marked `startedEmpty`,
   * since the site's settings may then be on a gateway that it has not heard from.
   */
  get hasSiteState(): boolean {
    return [...this.state.docs(INTRODUCTIONS)].some(
      (doc) => doc.key.startsWith(`${this.#options.site}/`) && !Object(doc.leaf('=gateway')?.value).startedEmpty,
    );
  }

  /** Declares this replica's state to be the site's. Call it only if no other gateway can have an earlier state, as in a new site. */
  adoptAsSiteState(): void {
    if (!this.hasSiteState) this.#introduce(true);
  }

  get #hasPeers(): boolean {
    return this.#peers.length > 0;
  }

  get sync(): Pick<SyncNode, 'counters' | 'heldCount' | 'lagOf' | 'stability'> {
    return this.#node;
  }

  get sizes() {
    return { ...this.state.sizes, ...this.#store.sizes };
  }

  start(): void {
    this.#introduce();
    this.#restartTicks();
    this.#flushSoon();
  }

  /** Flushes pending writes, unless the disk fails. Idempotent. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#ticks?.cancel();
    this.#ticks = undefined;
    this.#flushTimer?.cancel();
    await this.flushed(STOP_TIMEOUT_MS).catch(() => {});
    this.#isStopped = true;
    await this.#store.close();
  }

  /** Sets the peers that are reachable now, and the `required` replicas that must all have seen a tombstone before it is pruned. */
  setPeers(peers: readonly string[], required: readonly string[]): void {
    const hadPeers = this.#hasPeers;
    if (peers.some((name) => !this.#peers.includes(name)))
      this.#catchUpEndMs = this.#options.clock.monotonicMs() + CATCH_UP_MS_MAX;
    this.#peers = peers;
    if (this.#ticks !== undefined && this.#hasPeers !== hadPeers) this.#restartTicks();
    this.#step({ type: 'peers', peers, required });
  }

  receive(from: string, message: SyncMessage): void {
    this.#step({ type: 'message', from, message });
  }

  noteRefused(reason: SyncRefusal): void {
    this.counters.refused[reason]++;
  }

  /** Throws STATE_VALUE_INVALID or STATE_FULL. */
  write(place: Place, value: StateValue | undefined): void {
    if (value !== undefined && !isStorable(value)) {
      const why = typeof value === 'number' ? `is ${value}` : `exceeds ${VALUE_BYTES_MAX} bytes`;
      throw new LatticeError('STATE_VALUE_INVALID', `${place.leaf.slice(1)} ${why}.`);
    }
    for (const name of [place.key, place.leaf]) {
      if (Buffer.byteLength(name) <= NAME_BYTES_MAX && name.isWellFormed()) continue;
      throw new LatticeError('STATE_VALUE_INVALID', `The name ${name.slice(0, 64)} is invalid or too long.`);
    }
    const { docsMax } = this.#options;
    if (this.state.sizes.docs >= docsMax && this.state.doc(place.collection, place.key) === undefined) {
      throw new LatticeError('STATE_FULL', `The limit of ${docsMax} documents is reached.`);
    }
    this.state.write(place, value);
    this.#flushSoon();
  }

  doc(collection: string, key: string): DocRef {
    const { state } = this;
    const access = {
      get replica() {
        return state.replica;
      },
      leaf: (place: Place) => state.leaf(place),
      doc: (of: string, named: string) => state.doc(of, named),
      write: (place: Place, value: StateValue | undefined) => this.write(place, value),
    };
    return new DocRef(access, collection, key);
  }

  /** An opaque token for the current version vector. A client can pass it to `reach` on any gateway to read its own writes. */
  version(): string {
    return encodeVersion(this.state.vector());
  }

  /** Resolves once this replica has caught up to the version. Rejects with STATE_BEHIND or STATE_VALUE_INVALID. */
  async reach(version: string, timeoutMs: number): Promise<void> {
    const vector = decodeVersion(version);
    await this.#until(() => this.isWhole && dominates(this.state.vector(), vector), timeoutMs);
  }

  /** Resolves once the version is on disk here. Rejects with STATE_BEHIND or a disk error. */
  async durable(vector: VersionVector, timeoutMs: number): Promise<void> {
    this.#flushSoon();
    await this.#until(() => dominates(this.#node.durable, vector), timeoutMs);
  }

  /** Resolves once all current writes are on disk. Requests a flush repeatedly, since one in progress may have started earlier. */
  async flushed(timeoutMs: number): Promise<void> {
    const vector = this.state.vector();
    await this.#until(() => {
      this.#step({ type: 'flush' });
      return dominates(this.#node.durable, vector);
    }, timeoutMs);
  }

  /** Waits, for at most CATCH_UP_MS_MAX, until the writes of newly connected peers have arrived. Never rejects. */
  async caughtUp(): Promise<void> {
    await this.#until(() => !this.isCatchingUp, CATCH_UP_MS_MAX).catch(() => {});
  }

  /** Resolves when the reachable gateways of the site have the writes made here so far. Rejects with STATE_BEHIND. */
  async replicated(timeoutMs: number): Promise<void> {
    const own = new Map([[this.state.replica, this.state.counterOf(this.state.replica)]]);
    await this.#until(() => {
      const peers = this.#node.peersWithout(own);
      if (peers.length > 0 && dominates(this.#node.durable, own)) this.#step({ type: 'pull', peers });
      return peers.length === 0;
    }, timeoutMs);
  }

  async #until(isReached: () => boolean, timeoutMs: number): Promise<void> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + timeoutMs;
    while (!isReached()) {
      if (this.#isStopped) throw new LatticeError('STATE_BEHIND', 'The gateway is stopping.');
      if (clock.monotonicMs() >= endMs)
        throw new LatticeError('STATE_BEHIND', `The replica did not catch up within ${timeoutMs} ms.`);
      await new Promise<void>((resolve) => clock.setTimer(DURABLE_POLL_MS, resolve));
    }
  }

  #introduce(isAdopting = false): void {
    const { name, clock } = this.#options;
    const { replica } = this.state;
    if (!isAdopting && this.state.doc(INTRODUCTIONS, replica) !== undefined) return;
    this.state.write(
      { collection: INTRODUCTIONS, key: replica, leaf: '=gateway' },
      { name, sinceMs: Math.round(clock.wallMs()), ...(!isAdopting && { startedEmpty: true }) },
    );
    this.#flushSoon();
  }

  #restartTicks(): void {
    this.#ticks?.cancel();
    const { clock, pullIntervalMs } = this.#options;
    this.#ticks = repeat(clock, this.#hasPeers ? Math.min(TICK_MS, pullIntervalMs) : LONE_TICK_MS, () => this.#tick());
  }

  #tick(): void {
    const { clock, hlc, log } = this.#options;
    const restamped = this.isWhole ? this.state.restampAbove(hlc.believedMsMax) : 0;
    if (restamped > 0) log.warn({ restamped }, 'assigned new timestamps to writes made with a wrong clock');
    this.#step({ type: 'tick' });
    if (clock.monotonicMs() >= (this.#lazyUntilMs ?? Number.NEGATIVE_INFINITY)) this.#step({ type: 'flush' });
  }

  #step(event: SyncEvent): void {
    if (this.#isStopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    const isLazy = this.#isLazy(event);
    const { deferred } = this.#node.counters;
    for (const effect of this.#node.step(event, nowMs)) this.#do(effect);
    if (event.type === 'flush') {
      this.#lazyUntilMs = undefined;
      if (this.#node.counters.deferred > deferred) this.#flushSoon();
    } else if (isLazy) this.#lazyUntilMs ??= nowMs + LAZY_MS;
    else if (event.type !== 'tick' && event.type !== 'persisted') this.#flushSoon();
  }

  /**
   * Whether this event is a peer's delta to `lazyCollections` that can be saved by a later flush. It cannot wait if it must be relayed to
   * another site, or if deltas that arrived out of order may be waiting for it.
   */
  #isLazy(event: SyncEvent): boolean {
    if (event.type !== 'message' || event.message.type !== 'delta') return false;
    if (this.#peers.some(isSite) || this.#node.heldCount > 0 || !this.#node.isUpToDate) return false;
    const { lazyCollections = [] } = this.#options;
    return event.message.delta.entries.every(
      (each) => lazyCollections.includes(each.collection) && each.value !== undefined,
    );
  }

  /**
   * Schedules a flush. Flushes follow writes and events instead of running periodically, so an idle replica wakes only for its
   * ticks.
   */
  #flushSoon(): void {
    if (this.#ticks === undefined || this.#flushTimer !== undefined) return;
    const { clock, flushIntervalMs } = this.#options;
    const wasIdle = clock.monotonicMs() - this.#flushedMs >= IDLE_INTERVALS * flushIntervalMs;
    this.#flushTimer = clock.setTimer(wasIdle ? 0 : flushIntervalMs, () => {
      this.#flushedMs = clock.monotonicMs();
      this.#flushTimer = undefined;
      this.#step({ type: 'flush' });
    });
  }

  #do(effect: SyncEffect): void {
    const { link, log } = this.#options;
    switch (effect.type) {
      case 'send':
        link.send(effect.to, effect.message);
        break;
      case 'persist':
        void this.#persist(effect.delta);
        break;
      case 'continue':
        setImmediate(() => this.#step({ type: 'continue' }));
        break;
      case 'renamed':
        this.counters.renamed++;
        log.error(
          { code: 'STATE_DAMAGED', from: effect.from, to: effect.to },
          'peers have writes that this gateway lost; continuing as a new replica',
        );
        this.#introduce();
        this.#checkpointer.renamed();
        break;
      case 'refused':
        this.noteRefused(effect.reason);
        log.debug({ peer: effect.peer, reason: effect.reason }, 'rejected CRDT state from another gateway');
        break;
      case 'diverged':
        this.counters.diverged++;
        log.error({ peer: effect.peer }, 'CRDT replicas diverged at the same version; repairing');
        break;
    }
  }

  async #persist(delta: Delta): Promise<void> {
    const pending = this.#options.beforeSave?.();
    if (pending !== undefined) await pending;
    const isKept = await this.#checkpointer.keep(delta);
    if (!isKept) await delay(this.#options.clock, RETRY_MS);
    this.#step({ type: isKept ? 'persisted' : 'persistFailed' });
    if (isKept) this.#checkpointer.checkpointWhenDue();
  }

  /** Exports the state as the frames of a self-contained checkpoint file, from which the named gateway starts as a new replica. */
  async exportCheckpoint(name: string): Promise<Buffer[]> {
    this.#options.beforeExport?.();
    for (;;) {
      await this.#until(() => this.isWhole, CHECKPOINT_TIMEOUT_MS);
      const version = this.version();
      const header = { replica: newReplica({ ...this.#options, name }), vector: this.state.vector(), logPosition: 0 };
      // Retry if the version changes: a pending promise may write to the state while the frames are collected.
      const frames: Buffer[] = [];
      for await (const frame of checkpointFrames(this.state, header, async () => {})) frames.push(frame);
      if (this.version() === version) return frames;
    }
  }

  /** Replaces the log with a checkpoint in the background. This also happens automatically as the log grows. Never rejects. */
  checkpoint(): Promise<void> {
    return this.#checkpointer.checkpoint();
  }
}

function newReplica({ site, name, random }: Pick<SharedStateOptions, 'site' | 'name' | 'random'>): ReplicaId {
  const life = randomDigits(random, 4, 36, 36 ** 2);
  return `${site}/${name}~${life}`;
}

/**
 * Encodes the version that a client has seen as a token for its next request. Any gateway then responds only after catching up to
 * it, which gives read-your-writes and monotonic reads (Terry et al. 1994, "Session guarantees for weakly consistent replicated
 * data").
 */
function encodeVersion(vector: VersionVector): string {
  const writer = new ByteWriter();
  writeVector(writer, vector);
  return writer.written().toString('base64url');
}

/** Throws STATE_VALUE_INVALID. */
function decodeVersion(token: string): VersionVector {
  const reader = new ByteReader(Buffer.from(token, 'base64url'), fault);
  const vector = readVector(reader, fault);
  reader.expectEnd();
  return vector;
}

function fault(detail: string): LatticeError {
  return new LatticeError('STATE_VALUE_INVALID', `Invalid version token: ${detail}`);
}
