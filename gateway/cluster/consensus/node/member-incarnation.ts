import { codeOf, type LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { delay, type Timer } from '../../../../core/base/time/index.ts';
import { nodeLogFs } from '../../../../core/base/wal/index.ts';
import type { Message, NodeId } from '../raft/index.ts';
import {
  type Member,
  provesRollback,
  Replica,
  type ReplicaEffect,
  type ReplicaEvent,
  type ReplicaStatus,
} from '../replica/index.ts';
import { openRaftStorage, type RaftStorage } from '../storage/index.ts';
import { Boot } from './boot.ts';
import { DiskQueue } from './disk-queue.ts';
import { LearnerCheck } from './learner-check.ts';
import { Pace } from './pace.ts';
import type { RaftTransport } from './raft-transport.ts';
import type { GroupNodeDeps, GroupNodeOptions } from './types.ts';

const TICK_MS = 15;
const ELECTION_TICKS = 10;
const HEARTBEAT_TICKS = 2;
/** Tick length for a group's only member while it has no timeouts to track. */
const IDLE_TICK_MS = 5_000;
const CHECKPOINT_AGAIN_MS = 2_000;

/** Replica effects that are forwarded to the GroupNode. MemberIncarnation handles `persist`, `checkpoint` and `send` itself. */
export type ForwardedEffect = Exclude<ReplicaEffect, { type: 'persist' | 'checkpoint' | 'send' }>;

export interface MemberIncarnationOptions {
  options: GroupNodeOptions;
  deps: GroupNodeDeps;
  raftTransport: RaftTransport;
  /** The other members of this member's former group, to query instead of the configured ones. */
  others: readonly Member[] | undefined;
  /** This process was an active member before, so an empty disk means data loss. */
  wasMember: boolean;
  notify: (effect: ForwardedEffect) => void;
  /** The disk was lost. The member waits until the group adds it under a new id. */
  onLostDisk: (error: LatticeError) => void;
  /** The group removed this member, so its stored state is obsolete. */
  onRemoved: () => void;
  /** A peer's message has proved that this member's storage was replaced by an older copy, such as a backup. */
  onRolledBack: () => void;
  /** The disk may have lost writes, so storage must be reopened. */
  onDiskFailed: (error: unknown) => void;
  /** Called when the replica throws because a Raft invariant is violated. */
  onBroken: (error: unknown) => void;
}

/**
 * One run of a member, from opening its storage to closing it. Feeds ticks, messages and write confirmations to the replica and
 * executes its effects. Replica steps are synchronous; only disk and network I/O are asynchronous.
 */
export class MemberIncarnation {
  readonly #options: MemberIncarnationOptions;
  readonly #storage: RaftStorage;
  readonly #disk: DiskQueue;
  readonly #pace: Pace;
  readonly #ending = new AbortController();
  #boot: Boot | undefined;
  #replica: Replica | undefined;
  #learnerCheck: LearnerCheck | undefined;
  #timer: Timer | undefined;
  #members: readonly Member[] = [];
  #queue: ReplicaEvent[] = [];
  #isStepping = false;
  #isSteadyTick = false;
  #isIdleTick = false;
  /** Whether anything but a read has happened during this tick. */
  #wasActive = false;
  #checkpointing: Promise<void> = Promise.resolve();

  /** Rejects with RAFT_STORAGE_DAMAGED, DATA_LOCKED, DISK_FULL or DISK_FAILED. */
  static async open(given: MemberIncarnationOptions): Promise<MemberIncarnation> {
    const { clock, log, fs = nodeLogFs } = given.deps;
    const onRepaired = (file: string): void => log.warn({ file }, 'repaired a Raft file from its mirror');
    return new MemberIncarnation(given, await openRaftStorage(given.options.directory, { clock, fs, onRepaired }));
  }

  private constructor(given: MemberIncarnationOptions, storage: RaftStorage) {
    const { options, deps, onDiskFailed } = given;
    this.#options = given;
    this.#storage = storage;
    const { tickMs = TICK_MS, steadyTickMs = tickMs, heartbeatTicks = HEARTBEAT_TICKS } = options;
    const slackMs = Math.max(0, steadyTickMs - tickMs);
    this.#pace = new Pace(tickMs, options.electionTicks ?? ELECTION_TICKS, { slackMs, heartbeatTicks });
    this.#disk = new DiskQueue({
      clock: deps.clock,
      storage,
      onPersisted: () => this.step({ type: 'persisted' }),
      onFull: (isFull, error) => this.#onFull(isFull, error),
      onFailed: (error) => this.#unlessOver(() => onDiskFailed(error)),
    });
  }

  get takesPart(): boolean {
    return this.#replica !== undefined;
  }

  /** Undefined until the member is active. */
  get status(): ReplicaStatus | undefined {
    return this.#replica?.status;
  }

  get disk(): string | undefined {
    return this.#boot?.disk;
  }

  /** Rejects with disk errors. */
  async start(): Promise<void> {
    const { options, deps, others, wasMember, raftTransport, onLostDisk, onRemoved, onDiskFailed } = this.#options;
    const { clock, transport, machine, diskOf } = deps;
    const { name, directory, initialMembers } = options;
    this.#boot = await Boot.open({
      clock,
      transport,
      storage: this.#storage,
      diskOf,
      name,
      directory,
      initialMembers,
      others,
      wasMember,
      onLostDisk,
      emptyState: () => machine.snapshot(),
      membersNow: () => this.#replica?.status.members,
      hasLeader: () => (this.#replica?.status.lead ?? 0) !== 0,
      onMembers: (members) => raftTransport.learn(members),
      hasRecovered: () => this.#replica?.hasRecovered ?? false,
      onReady: (id) => this.#activate(id),
      onRemoved: (id) => {
        if (id === this.#replica?.id) onRemoved();
      },
      onFailed: (error) => this.#unlessOver(() => onDiskFailed(error)),
    });
    raftTransport.setMembers(this.#boot.members);
    this.#boot.start();
  }

  /** Closes the storage. No callbacks fire afterwards. */
  async end(): Promise<void> {
    this.#ending.abort();
    this.#timer?.cancel();
    this.#boot?.stop();
    this.#learnerCheck?.stop();
    await this.#disk.stop();
    await this.#checkpointing;
    await this.#storage.close();
  }

  onMessage(message: Message, peer: string): void {
    const { deps, onRemoved, onRolledBack } = this.#options;
    if (this.#isOver) return;
    if (this.#replica === undefined) this.#boot?.onRaftMessage(message, peer);
    const id = this.#replica?.id;
    // A higher id means that this gateway was removed and re-added, so it must stop acting under its old id.
    if (id !== undefined && message.to > id) onRemoved();
    if (this.#replica === undefined || id !== message.to || this.#isOver) return;
    this.#pace.heard(message, this.#replica.term, deps.clock.monotonicMs());
    if (provesRollback(message, this.#replica)) onRolledBack();
    else this.step({ type: 'message', message });
  }

  /** Events raised while effects are being executed (by a listener or a failed send) are queued, so that effects run in order. */
  step(event: ReplicaEvent): void {
    const { clock } = this.#options.deps;
    this.#queue.push(event);
    this.#wasActive ||= event.type !== 'tick' && event.type !== 'read';
    if (this.#isStepping) return;
    this.#isStepping = true;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        if (this.#replica === undefined || this.#isOver) continue;
        for (const effect of this.#replica.step(next, clock.monotonicMs())) this.#carryOut(effect);
      }
    } catch (error) {
      this.#unlessOver(() => this.#options.onBroken(error));
    } finally {
      this.#isStepping = false;
    }
    if (this.#isOver) return;
    const isLeaderless = this.#replica?.hasLeader === false;
    if (isLeaderless) this.#boot?.keepAsking();
    // Ticks are longer while there is a leader or the group is idle. End such a tick early, so that an election, a new member or
    // a new lease does not wait for it.
    if ((this.#isSteadyTick && isLeaderless) || (this.#isIdleTick && this.#wasActive)) this.#armTick();
  }

  get #isOver(): boolean {
    return this.#ending.signal.aborted;
  }

  #unlessOver(notify: () => void): void {
    if (!this.#isOver) notify();
  }

  /** Starts the replica once the member's id and stored state are known. */
  #activate(id: NodeId): void {
    const { options, deps, raftTransport, notify } = this.#options;
    const { random, machine, duties, log } = deps;
    const { tickMs = TICK_MS, electionTicks = ELECTION_TICKS, heartbeatTicks = HEARTBEAT_TICKS } = options;
    const { leaseReads = false, checkpointEntries = 10_000 } = options;
    const boot = this.#boot as Boot;
    const onLog = (level: string, line: string): void => {
      if (level !== 'debug') log.debug({ raft: level }, line);
    };
    // Seed the random stream uniquely for this run of the member. With a repeated seed, a response to the previous run could be
    // mistaken for a response to this one.
    const own = random.fork(`raft ${id} ${random.next()}`);
    this.#replica = new Replica(
      { id, electionTicks, heartbeatTicks, leaseReads, checkpointEntries },
      { machine, duties, random: own, tickMs, ...(log.isLevelEnabled('debug') ? { onLog } : {}) },
      boot.recovered,
    );
    // Report the snapshot as restored, since it may be ahead of the state that this process had before reopening the storage.
    const { snapshot } = boot.recovered;
    if (snapshot !== undefined) notify({ type: 'restored', index: snapshot.metadata.index });
    const { members } = this.#replica.status;
    this.#members = members;
    raftTransport.setMembers(members.length > 0 ? members : boot.members);
    // A single-member group need not wait for an election timeout.
    if (members.length === 1 && members[0]?.id === id) this.step({ type: 'stand' });
    this.#armTick();
    notify({ type: 'members', members: [...members] });
  }

  #armTick(): void {
    const { deps, onRolledBack } = this.#options;
    const { clock } = deps;
    const isLeader = this.#replica?.role === 'StateLeader';
    this.#isSteadyTick = this.#replica?.hasLeader === true;
    const { lengthMs, electionTicks, batch } = this.#pace.beginTick(isLeader, clock.monotonicMs(), this.#isSteadyTick);
    this.#timer?.cancel();
    this.#isIdleTick = !this.#wasActive && this.#replica?.isIdle === true;
    this.#wasActive = false;
    const onDue = (): void => {
      this.#isSteadyTick = false;
      this.#isIdleTick = false;
      // Process pending input before the tick, or a stall in this process would make the leader look dead.
      setImmediate(() => {
        if (this.#isOver) return;
        if (this.#learnerCheck?.onTick() !== false) this.step({ type: 'tick', electionTicks });
        if (this.#isOver) return;
        // LearnerCheck needs the member list, so it is created after the first step, which applies the committed membership changes.
        this.#learnerCheck ??= new LearnerCheck(this.#replica as Replica, deps, onRolledBack);
        for (let done = 1; done < (batch ?? 1) && this.#replica?.hasLeader; done++)
          this.step({ type: 'tick', electionTicks });
        if (!this.#isOver) this.#armTick();
      });
    };
    const precision = this.#isIdleTick || batch !== undefined ? 'coarse' : undefined;
    this.#timer = clock.setTimer(this.#isIdleTick ? IDLE_TICK_MS : lengthMs, onDue, precision);
  }

  #carryOut(effect: ReplicaEffect): void {
    const { raftTransport, notify } = this.#options;
    switch (effect.type) {
      case 'send':
        if (this.#learnerCheck?.maySendTo(effect.message.to) !== false) raftTransport.send(effect.message);
        return;
      case 'persist':
        this.#disk.write(effect.batch);
        return;
      case 'checkpoint':
        this.#checkpointing = this.#checkpoint(effect);
        return;
      case 'members':
        this.#notifyRemoved(effect.members);
        raftTransport.setMembers(effect.members);
        break;
    }
    notify(effect);
  }

  #notifyRemoved(members: readonly Member[]): void {
    for (const old of this.#members) {
      if (old.id !== this.#replica?.id && !members.some(({ id }) => id === old.id)) this.#boot?.notifyRemoved(old);
    }
    this.#members = members;
  }

  async #checkpoint({ snapshot }: Extract<ReplicaEffect, { type: 'checkpoint' }>): Promise<void> {
    const { clock, log } = this.#options.deps;
    while (!this.#isOver) {
      try {
        await this.#storage.checkpoint(snapshot);
        this.step({ type: 'checkpointed', index: snapshot.metadata.index });
        return;
      } catch (error) {
        // Log and retry: the Raft log keeps working, and grows until a snapshot succeeds.
        log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to write a Raft snapshot');
        await delay(clock, CHECKPOINT_AGAIN_MS, this.#ending.signal);
      }
    }
  }

  #onFull(isFull: boolean, error: unknown): void {
    const { log } = this.#options.deps;
    if (!isFull) {
      log.info('Raft log is writable again');
      return;
    }
    log.error(
      { code: codeOf(error), reason: messageOf(error) },
      'disk full; this gateway cannot acknowledge Raft entries',
    );
    this.#handOver();
  }

  /** A leader that cannot write transfers leadership to the most up-to-date reachable voter. */
  #handOver(): void {
    const { status } = this;
    if (status === undefined || status.role !== 'StateLeader') return;
    const { transport } = this.#options.deps;
    const others = status.members.filter(
      ({ id, role, name }) => id !== status.id && role === 'voter' && transport.isUp(name),
    );
    const best = others.reduce((a, b) => ((b.match ?? 0) > (a?.match ?? 0) ? b : a), others[0]);
    if (best !== undefined) this.step({ type: 'transfer', to: best.id });
  }
}
