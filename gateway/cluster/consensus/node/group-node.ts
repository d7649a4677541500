import { EventEmitter } from 'node:events';
import { codeOf, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import { nodeLogFs } from '../../../../core/base/wal/index.ts';
import { MESSAGE_BYTES_MAX } from '../../transport/index.ts';
import { NONE } from '../raft/index.ts';
import type { Member, MemberChange, ProposedRequest, ReplicaEvent, ReplicaStatus } from '../replica/index.ts';
import { forgetRaftStorage, markRolledBack, readIntactParts } from '../storage/index.ts';
import { Calls } from './calls.ts';
import { type ForwardedEffect, MemberIncarnation, type MemberIncarnationOptions } from './member-incarnation.ts';
import { RaftTransport } from './raft-transport.ts';
import { Rejoin } from './rejoin.ts';
import { membersOf } from './salvage.ts';
import { forceSoleVoter } from './sole-voter.ts';
import type { Group, GroupEvents, GroupNodeDeps, GroupNodeOptions } from './types.ts';

/** Size limit for a batch of proposals, to keep the message that forwards it to the leader small. */
const PROPOSED_BYTES_MAX = 64 * 1024;
/**
 * Size limit for one command: an entry too large for a Raft message could never commit, and would block all later entries. The
 * margin is for other proposals in the same batch.
 */
const COMMAND_BYTES_MAX = MESSAGE_BYTES_MAX - 2 * PROPOSED_BYTES_MAX;
/** Retry interval after a disk failure. */
const RETRY_MS = 2_000;
const TAKEOVER_POLL_MS = 50;

/**
 * One gateway's participation in a Raft group. It reopens its storage (a new MemberIncarnation) after a disk failure, and rejoins
 * under a new member id after being removed.
 */
export class GroupNode extends EventEmitter<GroupEvents> implements Group {
  readonly #options: GroupNodeOptions;
  readonly #deps: GroupNodeDeps;
  readonly #raftTransport: RaftTransport;
  readonly #rejoin: Rejoin;
  readonly #calls = new Calls();
  readonly #stopping = new AbortController();
  #incarnation: MemberIncarnation | undefined;
  /** Whether this gateway has been an active Raft member at any time since the process started. */
  #wasMember = false;
  /** Resolves when the current start or restart of the Raft member has finished. */
  #changing: Promise<void> = Promise.resolve();
  #proposed: ProposedRequest[] = [];
  #proposedBytes = 0;
  #reads = 0;

  constructor(options: GroupNodeOptions, deps: GroupNodeDeps) {
    super();
    // More than ten parts of a gateway follow the members, which Node.js would report as a leak.
    this.setMaxListeners(32);
    this.#options = options;
    this.#deps = deps;
    this.#raftTransport = new RaftTransport({
      name: options.name,
      addresses: options.addresses ?? new Map(),
      clock: deps.clock,
      transport: deps.transport,
      onMessage: (message, peer) => this.#incarnation?.onMessage(message, peer),
      onUnreachable: (peer) => this.#step({ type: 'unreachable', peer }),
      onDead: (peer) => this.#step({ type: 'dead', peer }),
      onSnapshotSent: (to, ok) => this.#step({ type: 'snapshotSent', to, ok }),
    });
    this.#rejoin = new Rejoin({
      name: options.name,
      deps,
      group: this,
      takeOver: (peer) => this.#takeOver(peer),
      isOnlyPeer: (peer) => options.initialMembers.every(({ name }) => name === peer || name === options.name),
    });
  }

  get status(): ReplicaStatus | undefined {
    return this.#incarnation?.status;
  }

  /** The random UUID that identifies this member's Raft storage directory; undefined until storage is open. */
  get disk(): string | undefined {
    return this.#incarnation?.disk;
  }

  /** Opens storage. Rejects with RAFT_STORAGE_DAMAGED, DATA_LOCKED, DISK_FULL or DISK_FAILED, but keeps retrying in the background. */
  async start(): Promise<void> {
    this.#raftTransport.start();
    this.#rejoin.start();
    const begun = this.#begin();
    this.#changing = begun
      .catch(() => this.#untilDone(() => this.#begin()))
      .catch((error: unknown) => this.#fail(error));
    await begun;
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#stopping.abort();
    this.#raftTransport.stop();
    this.#rejoin.stop();
    this.#calls.refuseAll('COORDINATION_TIMEOUT', 'This gateway is stopping; the outcome is unknown.');
    await this.#changing;
    await this.#incarnation?.end();
  }

  /** Proposals made in one event loop turn are persisted and replicated as one batch. */
  propose(id: string, command: Uint8Array, timeoutMs: number): Promise<unknown> {
    if (this.#isUnavailable) return this.#refuse();
    if (command.length > COMMAND_BYTES_MAX) {
      const reason = `A change of ${command.length} bytes is too large; the limit is ${COMMAND_BYTES_MAX}.`;
      return Promise.reject(new LatticeError('COORDINATION_REJECTED', reason));
    }
    if (this.#proposed.length === 0) setImmediate(() => this.#proposeAll());
    this.#proposed.push({ id, command, deadlineMs: this.#deadline(timeoutMs) });
    this.#proposedBytes += command.length;
    const answer = this.#calls.wait(id);
    if (this.#proposedBytes >= PROPOSED_BYTES_MAX) this.#proposeAll();
    return answer;
  }

  read(query: unknown, consistency: 'linearizable' | 'lease' | 'serializable', timeoutMs: number): Promise<unknown> {
    const id = `read-${++this.#reads}`;
    return this.#call(id, { type: 'read', id, query, consistency, deadlineMs: this.#deadline(timeoutMs) });
  }

  async changeMembers(changes: MemberChange[], timeoutMs: number): Promise<Member[]> {
    this.#checkRemoval(changes.flatMap(({ change, name }) => (change === 'remove' ? [name] : [])));
    const id = `members-${this.#deps.random.next()}`;
    const deadlineMs = this.#deadline(timeoutMs);
    return (await this.#call(id, { type: 'changeMembers', id, changes, deadlineMs })) as Member[];
  }

  /**
   * Rejects two unsafe removals. A member that removes itself may be shut out before it can respond. And if too few remaining
   * voters are reachable, nothing could commit afterwards, not even their removal.
   */
  #checkRemoval(removed: readonly string[]): void {
    const { name: ownName } = this.#options;
    const members = this.status?.members ?? [];
    if (members.length > 1 && removed.includes(ownName)) {
      throw new LatticeError(
        'COORDINATION_UNAVAILABLE',
        `${ownName} cannot remove itself; send the request to another gateway.`,
      );
    }
    const voters = members.filter(({ role, name }) => role === 'voter' && !removed.includes(name));
    const reached = voters.filter(({ name }) => name === ownName || this.#deps.transport.isUp(name));
    if (removed.length === 0 || voters.length === 0 || reached.length > voters.length / 2) return;
    const away = voters.flatMap((member) => (reached.includes(member) ? [] : [member.name]));
    const reason = `Removing ${removed.join(' and ')} would lose the quorum because ${away.join(' and ')} cannot be reached. Remove unreachable members first.`;
    throw new LatticeError('MEMBER_CHANGE_REFUSED', reason);
  }

  transferTo(name: string): void {
    const to = this.status?.members.find((member) => member.name === name);
    if (to?.role !== 'voter')
      throw new LatticeError('MEMBER_CHANGE_REFUSED', `${name} is not a voter in this cluster.`);
    this.#step({ type: 'transfer', to: to.id });
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #isUnavailable(): boolean {
    return this.#incarnation?.takesPart !== true || this.#isStopped;
  }

  #step(event: ReplicaEvent): void {
    this.#incarnation?.step(event);
  }

  #deadline(timeoutMs: number): number {
    return this.#deps.clock.monotonicMs() + timeoutMs;
  }

  #proposeAll(): void {
    const requests = this.#proposed;
    this.#proposed = [];
    this.#proposedBytes = 0;
    if (requests.length > 0) this.#step({ type: 'propose', requests });
  }

  #refuse(): Promise<never> {
    const reason = this.#isStopped ? 'This gateway is stopping.' : 'This gateway is not an active cluster member.';
    return Promise.reject(new LatticeError('COORDINATION_UNAVAILABLE', reason));
  }

  #call(id: string, event: ReplicaEvent): Promise<unknown> {
    if (this.#isUnavailable) return this.#refuse();
    const answer = this.#calls.wait(id);
    this.#step(event);
    return answer;
  }

  async #begin(others?: readonly Member[]): Promise<void> {
    const given: MemberIncarnationOptions = {
      options: this.#options,
      deps: this.#deps,
      raftTransport: this.#raftTransport,
      others,
      wasMember: this.#wasMember,
      notify: (effect) => this.#onEffect(effect),
      onLostDisk: (error) => this.emit('outside', error),
      onRemoved: () => this.#onRemoved(),
      onRolledBack: () => this.#onRolledBack(),
      onDiskFailed: (error) => this.#onDiskFailed(error),
      onBroken: (error) => this.#fail(error),
    };
    const incarnation = await MemberIncarnation.open(given).catch(async (error: unknown) => {
      if (codeOf(error) !== 'RAFT_STORAGE_DAMAGED' || this.#deps.salvage === undefined) throw error;
      await this.#deps.salvage();
      return MemberIncarnation.open(given);
    });
    if (this.#isStopped) return incarnation.end();
    this.#incarnation = incarnation;
    try {
      await incarnation.start();
    } catch (error) {
      this.#incarnation = undefined;
      await incarnation.end();
      throw error;
    }
  }

  #onEffect(effect: ForwardedEffect): void {
    switch (effect.type) {
      case 'answer':
        this.#calls.answer(effect.id, effect.answer);
        break;
      case 'refuse':
        this.#calls.refuse(effect.id, effect.code, effect.reason);
        break;
      case 'changed':
        this.emit('changed', effect.index, effect.change);
        break;
      case 'restored':
        this.emit('restored', effect.index);
        break;
      case 'role':
        if (this.status !== undefined) this.emit('role', this.status);
        break;
      case 'members':
        this.emit('members', effect.members);
        break;
    }
  }

  /** Handles removal from the group: deletes the Raft storage, which belongs to the old member id, and waits to be added again. */
  #onRemoved(): void {
    const { status } = this;
    if (status === undefined) return;
    const others = status.members.filter(({ id }) => id !== status.id);
    this.#deps.log.warn('this gateway was removed from the cluster');
    let hasForgotten = false;
    this.#restart('This gateway was removed from the cluster.', async () => {
      if (!hasForgotten) await forgetRaftStorage(this.#options.directory, status.id, this.#deps.fs ?? nodeLogFs);
      hasForgotten = true;
      await this.#begin(others);
    });
    this.emit('members', others);
  }

  /**
   * Marks the rolled-back storage as damaged. This member then takes no part in Raft, even after a restart, until its storage has been
   * replaced with a peer's state.
   */
  #onRolledBack(): void {
    this.#restart('The data folder of this gateway was rolled back.', async () => {
      await markRolledBack(this.#options.directory, this.#deps.fs ?? nodeLogFs);
      await this.#begin();
    });
    this.emit('rolledBack');
  }

  /** Restarts this member as the only voter, because its only peer has damaged storage and the group cannot commit without that peer. */
  async #takeOver(peer: string): Promise<void> {
    const { directory, name } = this.#options;
    this.#restart(`The storage of ${peer} is damaged.`, async () => {
      await forceSoleVoter({ directory, name, gone: 'all' }, this.#deps.clock);
      await this.#begin();
    });
    await this.#changing;
    while (this.status?.role !== 'StateLeader' && !this.#isStopped) {
      await delay(this.#deps.clock, TAKEOVER_POLL_MS, this.#stopping.signal);
    }
  }

  /** Keeps this damaged member out of the group until a peer has replaced it. Returns a function that restarts it with empty storage. */
  async #awaitReplacement(): Promise<() => Promise<void>> {
    const { directory, name, initialMembers } = this.#options;
    const { clock, fs = nodeLogFs } = this.#deps;
    const known = membersOf(await readIntactParts(directory, { clock, fs }));
    const configured = initialMembers.map((member): Member => ({ role: 'voter', ...member, id: NONE }));
    const byName = new Map([...known, ...configured].map((member) => [member.name, member]));
    const others = [...byName.values()].filter((member) => member.name !== name);
    this.#raftTransport.setMembers(others);
    const formerId = await this.#rejoin.ask(others, this.#stopping.signal);
    let hasForgotten = false;
    return async () => {
      if (!hasForgotten && formerId !== undefined) await forgetRaftStorage(directory, formerId, fs);
      hasForgotten = true;
      await this.#begin(others);
    };
  }

  /** A failed write leaves the disk in an unknown state, so restart from what can be read back, as after a crash. */
  #onDiskFailed(error: unknown): void {
    const reason = messageOf(error);
    this.#deps.log.error(
      { code: codeOf(error), reason },
      'consensus is suspended on this gateway until its disk recovers',
    );
    this.emit('outside', error instanceof LatticeError ? error : new LatticeError('DISK_FAILED', reason));
    this.#restart('The disk of this gateway has failed.', async () => {
      await delay(this.#deps.clock, RETRY_MS, this.#stopping.signal);
      await this.#begin();
    });
  }

  #restart(why: string, next: () => Promise<void>): void {
    const { status } = this;
    const incarnation = this.#incarnation;
    if (this.#isStopped || incarnation === undefined) return;
    this.#incarnation = undefined;
    this.#wasMember ||= status !== undefined;
    this.#calls.refuseAll('COORDINATION_TIMEOUT', `${why} The outcome is unknown.`);
    this.#deps.duties.end();
    if (status !== undefined) this.emit('role', { ...status, role: 'StateFollower', lead: NONE, leader: undefined });
    this.#changing = incarnation
      .end()
      // Reopen the storage even if closing it failed.
      .catch((error: unknown) =>
        this.#deps.log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to close the Raft log'),
      )
      .then(() => this.#untilDone(next))
      .catch((error: unknown) => this.#fail(error));
  }

  /** Retries until it succeeds: the disk may take a while to recover or to have space. */
  async #untilDone(first: () => Promise<void>): Promise<void> {
    let next = first;
    while (!this.#isStopped) {
      try {
        return await next();
      } catch (error) {
        const isDamage = error instanceof LatticeError && error.code === 'RAFT_STORAGE_DAMAGED';
        if (isDamage) this.emit('outside', error);
        const replacement = isDamage ? await this.#awaitReplacement().catch(() => undefined) : undefined;
        if (replacement === undefined) await delay(this.#deps.clock, RETRY_MS, this.#stopping.signal);
        else next = replacement;
      }
    }
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return;
    this.#deps.log.error({ code: codeOf(error), reason: messageOf(error) }, 'consensus stopped on this gateway');
    this.emit('failed', error);
    void this.stop();
  }
}
