import { HlcClock } from '../../../core/base/time/index.ts';
import { decodeDelta, encodeDelta } from '../../../gateway/cluster/crdt/codec/index.ts';
import {
  type Delta,
  type DeltaEntry,
  type Entry,
  type Floor,
  type Place,
  type ReplicaId,
  State,
  sameVector,
  type VersionVector,
} from '../../../gateway/cluster/crdt/core/index.ts';
import {
  decodeMessage,
  encodeMessage,
  INTRODUCTIONS,
  isSite,
  SYNC_DEFAULTS,
  type SyncEffect,
  type SyncEvent,
  SyncNode,
} from '../../../gateway/cluster/crdt/sync/index.ts';
import type { DiskContents, Machine, ProcessEvent, ProcessId, Program } from '../world/index.ts';

export interface Wire {
  /** The sender's identity: its own name, or its site's. */
  as: string;
  /** Identifies the connection, which is new for each boot of the sender. */
  connection: object;
  bytes: Buffer;
}

export type Stored =
  | { kind: 'checkpoint'; replica: ReplicaId; vector: VersionVector; floor: Floor; entries: DeltaEntry[] }
  /** `delta` caches the decoded bytes, because the log is reread at every start. */
  | { kind: 'delta'; bytes: Buffer; delta?: Delta };

/** A member's interface to the simulation. */
export interface Surroundings {
  site(process: ProcessId): string;
  /** The process's current connection, or undefined while it is down. */
  connectionOf(process: ProcessId): object | undefined;
  /** The process that currently represents a site. */
  speaker(site: string): ProcessId | undefined;
  /** Called for every write, with the writer's version vector. */
  onWrite(process: ProcessId, place: Place, entry: Entry, knew: VersionVector): void;
  /** Whether the process starts with an empty disk. */
  takesNewDisk(process: ProcessId): boolean;
  /** Whether the process was restored from a backup and may not have caught up yet. */
  isForgetful(process: ProcessId): boolean;
  /** Called when the replica takes a new id, because others have more of its writes than it does. */
  onRenamed(process: ProcessId, from: ReplicaId): void;
  /** Called when the replica's id is durable. */
  onNamed(process: ProcessId): void;
  /** A planted bug: the member does not wait for its disk. */
  isHasty: boolean;
}

const FLUSH = 1;
const TICK = 2;
const CONTINUE = 3;
const FLUSH_MS = 50;
const TICK_MS = 100;
const CHECKPOINT_RECORDS = 40;

export const nameOf = (process: ProcessId): string => `g${process}`;

/** One boot of a gateway: the production State and SyncNode on the simulated disk and network. */
export class StateMember implements Program<Wire> {
  readonly state: State;
  readonly node: SyncNode;
  readonly #machine: Machine<Wire, Stored>;
  readonly #surroundings: Surroundings;
  readonly #hlc: HlcClock;
  #records: number;
  #firstRecord: number;
  /** The pending disk request that writes a delta. */
  #persisting: number | undefined;
  /** The pending disk request that checkpoints the replica id. Nothing else is written until it completes. */
  #naming: number | undefined;
  #checkpointing: number | undefined;
  /** The pending disk request that truncates a torn record. Records appended after a torn one would be unreadable. */
  #cutting: number | undefined;
  /** The replica id is not in any checkpoint yet. */
  #hasNewName = false;

  constructor(machine: Machine<Wire, Stored>, disk: DiskContents<Stored>, surroundings: Surroundings) {
    this.#machine = machine;
    this.#surroundings = surroundings;
    this.#hlc = new HlcClock({ clock: machine });
    const checkpoint = surroundings.takesNewDisk(machine.id) ? undefined : disk.checkpoint?.value;
    const records = checkpoint === undefined ? [] : disk.records;
    const saved = checkpoint?.kind === 'checkpoint' ? checkpoint : undefined;
    this.state = new State({
      replica: saved?.replica ?? this.#newReplica(),
      stampMs: () => this.#hlc.now(),
      acceptedMsMax: () => this.#hlc.believedMsMax,
    });
    if (saved !== undefined) this.state.restore(saved);
    this.#firstRecord = disk.firstRecord;
    this.#records = disk.firstRecord;
    for (const { value, isIntact } of records) {
      if (!isIntact || value.kind !== 'delta') break;
      value.delta ??= decodeDelta(value.bytes);
      this.state.replay(value.delta);
      this.#records++;
    }
    const end = disk.firstRecord + disk.records.length;
    if (this.#records < end) this.#cutting = machine.truncate(this.#records);
    this.#hlc.restore(Math.min(this.state.newestMs, this.#hlc.believedMsMax));
    this.node = new SyncNode(
      { ...SYNC_DEFAULTS, site: surroundings.site(machine.id), name: nameOf(machine.id), entriesPerStep: 7 },
      {
        state: this.state,
        random: machine.random.fork('sync'),
        acceptsTimestamp: (stampMs, peer) => this.#hlc.receive(stampMs, peer),
        isAgreed: () => false,
        newReplica: () => this.#newReplica(),
      },
      this.state.vector(),
    );
    this.#noteWrites();
    if (saved === undefined) this.#naming = this.#checkpoint(new Map());
    machine.setTimer(machine.random.next() * FLUSH_MS, FLUSH);
    machine.setTimer(machine.random.next() * TICK_MS, TICK);
  }

  get canWrite(): boolean {
    return this.#naming === undefined && this.node.isWhole && !this.#surroundings.isForgetful(this.#machine.id);
  }

  write(place: Place, value: number | undefined): void {
    if (!this.canWrite) return;
    this.#introduce();
    this.state.write(place, value);
  }

  #introduce(): void {
    const { replica } = this.state;
    if (this.state.doc(INTRODUCTIONS, replica) !== undefined) return;
    this.state.write({ collection: INTRODUCTIONS, key: replica, leaf: '=gateway' }, 0);
  }

  do(event: SyncEvent): void {
    for (const effect of this.node.step(event, this.#machine.monotonicMs())) this.#carryOut(effect);
  }

  onEvent(event: ProcessEvent<Wire>): void {
    switch (event.type) {
      case 'message': {
        const { as, bytes, connection } = event.message;
        // A reconnect closes the sender's previous connection and drops its in-flight messages.
        if (connection !== (this.#surroundings.connectionOf(event.from) ?? connection)) break;
        this.do({ type: 'message', from: as, message: decodeMessage(bytes) });
        break;
      }
      case 'timer':
        this.#onTimer(event.timer);
        break;
      case 'diskDone':
        if (this.#naming !== undefined && event.upTo >= this.#naming) {
          this.#naming = undefined;
          this.#surroundings.onNamed(this.#machine.id);
        }
        if (this.#checkpointing !== undefined && event.upTo >= this.#checkpointing) this.#checkpointing = undefined;
        if (this.#cutting !== undefined && event.upTo >= this.#cutting) this.#cutting = undefined;
        if (this.#persisting === undefined || event.upTo < this.#persisting) break;
        this.#persisting = undefined;
        this.#records++;
        this.do({ type: 'persisted' });
        this.#checkpointWhenDue();
        break;
      case 'diskFailed':
        if (this.#naming !== undefined && event.upTo >= this.#naming) this.#machine.exit('it cannot keep its name');
        if (this.#checkpointing !== undefined && event.upTo >= this.#checkpointing) this.#checkpointing = undefined;
        if (this.#cutting !== undefined && event.upTo >= this.#cutting)
          this.#cutting = this.#machine.truncate(this.#records);
        if (this.#persisting === undefined || event.upTo < this.#persisting) break;
        this.#persisting = undefined;
        // After EIO the disk's contents are unknown until the next boot.
        if (event.code === 'EIO') this.#machine.exit('the disk failed');
        else this.do({ type: 'persistFailed' });
    }
  }

  #onTimer(timer: number): void {
    switch (timer) {
      case FLUSH:
        if (this.#naming === undefined && this.#cutting === undefined) this.do({ type: 'flush' });
        this.#machine.setTimer(FLUSH_MS, FLUSH);
        break;
      case TICK:
        this.#restamp();
        this.do({ type: 'tick' });
        this.#machine.setTimer(TICK_MS, TICK);
        break;
      case CONTINUE:
        this.do({ type: 'continue' });
    }
  }

  #restamp(): void {
    if (!this.canWrite) return;
    this.state.restampAbove(this.#hlc.believedMsMax);
    // Read the HLC, as transport frames do, so that a backward clock step is detected.
    this.#hlc.now();
  }

  /** Reports every local write, including the state's automatic ones, with the version vector before it. */
  #noteWrites(): void {
    this.state.onChange((place) => {
      const { replica } = this.state;
      const entry = this.state.leaf(place);
      const counter = this.state.counterOf(replica);
      if (entry === undefined || entry.replica !== replica || entry.counter !== counter) return;
      this.#surroundings.onWrite(this.#machine.id, place, entry, this.state.vector().set(replica, counter - 1));
    });
  }

  #carryOut(effect: SyncEffect): void {
    switch (effect.type) {
      case 'send': {
        const bytes = encodeMessage(effect.message);
        const own = this.#surroundings.site(this.#machine.id);
        const isAbroad = isSite(effect.to);
        const to = isAbroad ? this.#surroundings.speaker(effect.to.slice('site/'.length)) : Number(effect.to.slice(1));
        if (to !== undefined)
          this.#machine.send(to, { as: isAbroad ? `site/${own}` : nameOf(this.#machine.id), connection: this, bytes });
        break;
      }
      case 'persist': {
        const bytes = encodeDelta(effect.delta);
        this.#persisting = this.#machine.append({ kind: 'delta', bytes }, bytes.length);
        if (this.#surroundings.isHasty) this.do({ type: 'persisted' });
        break;
      }
      case 'continue':
        this.#machine.setTimer(1, CONTINUE);
        break;
      case 'renamed':
        this.#surroundings.onRenamed(this.#machine.id, effect.from);
        this.#hasNewName = true;
        // Announce the new replica id: the replica may have rewritten its entries, and peers reject writes from an unknown id.
        this.#introduce();
        break;
      case 'diverged':
        throw new Error(`${nameOf(this.#machine.id)} knows what ${effect.peer} knows and has something else`);
      case 'refused':
        break;
    }
  }

  /** Checkpoints when the log is long and holds the whole state. The storage tests cover concurrent changes. */
  #checkpointWhenDue(): void {
    const isDue = this.#hasNewName || this.#records - this.#firstRecord >= CHECKPOINT_RECORDS;
    if (!isDue || this.#checkpointing !== undefined) return;
    const { durable, isWhole } = this.node;
    if (!isWhole || !sameVector(durable, this.state.vector())) return;
    this.#checkpointing = this.#checkpoint(durable);
    this.#hasNewName = false;
  }

  #checkpoint(durable: VersionVector): number {
    const entries = [...this.state.since(new Map()).entries];
    this.#firstRecord = this.#records;
    const { replica } = this.state;
    return this.#machine.saveCheckpoint(
      { kind: 'checkpoint', replica, vector: durable, floor: this.state.floor, entries },
      100 * entries.length,
      this.#records,
    );
  }

  #newReplica(): ReplicaId {
    const life = Math.floor(this.#machine.random.next() * 36 ** 6).toString(36);
    return `${this.#surroundings.site(this.#machine.id)}/${nameOf(this.#machine.id)}~${life}`;
  }
}
