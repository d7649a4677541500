import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory, recordDamage } from '../../../core/base/files/index.ts';
import { delay, untilDone } from '../../../core/base/time/index.ts';
import { isAddress } from '../../../core/net/host-port.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { consensusCauseOf } from '../../../core/protocol/status/consensus-status.ts';
import { GroupNode, type MemberChange, type ReplicaStatus } from '../consensus/index.ts';
import { GroupMachine } from '../coordination/drivers/log/index.ts';
import { RaftCoordinator } from '../coordination/drivers/raft/index.ts';
import type { Coordinator } from '../coordination/index.ts';
import type { TcpTransport, Transport } from '../transport/index.ts';
import type { RaftDriverConfig } from './config.ts';
import { connectionsOf, connectionTo } from './connections.ts';
import { Leadership } from './leadership.ts';
import { migrateWhileLeading, withMigratedReads } from './migrated-kv.ts';
import { DISKS_PREFIX, salvageConsensus } from './salvage.ts';
import { readSeed, removeSeed } from './seed.ts';
import type { Consensus, ConsensusOptions } from './types.ts';

const RETRY_MS = 1_000;

/** Consensus through a Raft group among the site's gateways, over a dedicated transport. */
export class RaftConsensus implements Consensus {
  readonly driver = 'raft';
  readonly coordinator: Coordinator;
  readonly #options: ConsensusOptions;
  readonly #transport: TcpTransport;
  readonly #machine: GroupMachine;
  readonly #group: GroupNode;
  /** Configured member addresses, which override the replicated ones. */
  readonly #addresses: ReadonlyMap<string, string>;
  /** This gateway's address in its configuration, if it is listed there. */
  readonly #ownAddress: string | undefined;
  readonly #leadership = new Leadership();
  readonly #stopped = new AbortController();
  #failure: unknown;
  /** The Raft member id that this gateway last had. */
  #memberId: number | undefined;

  constructor(config: RaftDriverConfig, options: ConsensusOptions) {
    const { name, dataDir, clock, random, log } = options;
    this.#options = options;
    const configured = config.addresses === 'configured' ? config.members : [];
    this.#addresses = new Map(configured.map(({ name: member, address }) => [member, address]));
    this.#ownAddress = config.members.find((member) => member.name === name)?.address;
    const isAlone = [...options.members, ...config.members.map((member) => member.name)].every((it) => it === name);
    const address = isAlone ? config.members[0]?.address : undefined;
    this.#transport = connectionsOf(config, options);
    this.#machine = new GroupMachine({ client: `leader-${name.slice(0, 32)}-${randomBytes(6).toString('hex')}` });
    this.#group = new GroupNode(
      {
        name,
        directory: join(dataDir, 'consensus'),
        initialMembers: config.members,
        addresses: this.#addresses,
        tickMs: config.tickMs,
        steadyTickMs: config.steadyTickMs,
        leaseReads: config.leaseReads,
      },
      {
        clock,
        log,
        transport: this.#transport,
        machine: this.#machine,
        duties: this.#machine,
        random: random.fork('consensus'),
        diskOf: (id) => this.#diskOf(id),
        ...(address !== undefined && { salvage: () => salvageConsensus({ ...options, address, gone: [] }) }),
        onTakeover: (peer) =>
          recordDamage(dataDir, {
            code: 'RAFT_STORAGE_DAMAGED',
            file: `The Raft storage of ${peer}`,
            lost: `The site continues with the copy on ${name}. Changes to alert rules, labels and KV data that had not reached it are lost.`,
          }),
      },
    );
    const store = new RaftCoordinator({
      group: this.#group,
      machine: this.#machine,
      clock,
      random: random.fork('requests'),
    });
    this.coordinator = withMigratedReads(store);
    this.#leadership.listen(migrateWhileLeading(store, options));
    this.#group.on('role', (status) => this.#onRole(status));
    this.#group.on('failed', (error) => this.#onFailed(error));
    this.#group.on('outside', (error) => this.#onFailed(error));
    this.#group.on('members', () => void this.#onMembers());
  }

  /**
   * Rejects with PORT_TAKEN, PORT_UNUSABLE or CONFIG_INVALID. A corrupt Raft log does not prevent startup, because devices need the gateway: it
   * stays out of consensus and reports the failure.
   */
  async start(): Promise<void> {
    await makePrivateDirectory(join(this.#options.dataDir, 'consensus'));
    const seed = readSeed(this.#options.dataDir);
    if (seed !== undefined) this.#machine.restore(seed);
    await this.#transport.start();
    try {
      await this.#group.start();
    } catch (error) {
      this.#onFailed(error);
      return;
    }
    // A renamed lone gateway would lead its group, but the shards would stay with its former name.
    const [only, ...others] = this.#group.status?.members ?? [];
    if (only === undefined || others.length > 0 || isAddress(only.address) || only.name === this.#options.name) return;
    await this.stop();
    throw new LatticeError(
      'CONFIG_INVALID',
      `The data folder belongs to the gateway ${only.name}. Set \`id\` to that.`,
    );
  }

  get listen(): { host: string; port: number } {
    return this.#transport.address;
  }

  get failure(): unknown {
    return this.#failure;
  }

  get transport(): Transport {
    return this.#transport;
  }

  async status(): Promise<ConsensusStatus> {
    const { status } = this.#group;
    const isLeader = status?.role === 'StateLeader';
    return {
      driver: 'raft',
      role: this.#failure !== undefined ? 'failed' : roleOf(status),
      ...(this.#failure === undefined
        ? {}
        : { reason: messageOf(this.#failure), cause: consensusCauseOf(this.#failure) }),
      ...(status?.leader === undefined ? {} : { leader: status.leader }),
      term: status?.term ?? 0,
      ...(status === undefined ? {} : { commit: status.commit, applied: status.applied }),
      revision: this.#machine.state.revision,
      members: (status?.members ?? []).map(({ name, role, address, match }) => ({
        name,
        role,
        address: this.#addresses.get(name) ?? address,
        ...(isLeader && match !== undefined ? { match } : {}),
        ...connectionTo(this.#transport, name),
      })),
    };
  }

  onLeadership(listener: (fencingToken: number | undefined) => void): () => void {
    return this.#leadership.listen(listener);
  }

  onMembers(listener: (names: string[]) => void): () => void {
    const tell = (members: readonly { name: string }[]): void => listener(members.map(({ name }) => name));
    this.#group.on('members', tell);
    tell(this.#group.status?.members ?? []);
    return () => this.#group.off('members', tell);
  }

  async changeMembers(changes: MemberChange[], timeoutMs: number): Promise<ConsensusStatus['members']> {
    const members = await this.#group.changeMembers(changes, timeoutMs);
    return members.map(({ name, role, address }) => ({ name, role, address }));
  }

  async transferTo(name: string, timeoutMs: number): Promise<void> {
    const { clock } = this.#options;
    const ended = new AbortController();
    const led = Promise.withResolvers<void>();
    const look = (status: ReplicaStatus): void => {
      if (status.leader === name) led.resolve();
    };
    this.#group.on('role', look);
    try {
      this.#group.transferTo(name);
      if (this.#group.status !== undefined) look(this.#group.status);
      const late = delay(clock, timeoutMs, ended.signal).then(() => {
        throw new LatticeError('COORDINATION_TIMEOUT', `${name} did not become leader within ${timeoutMs} ms.`);
      });
      await Promise.race([led.promise, late]);
    } finally {
      ended.abort();
      this.#group.off('role', look);
    }
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#leadership.set(undefined);
    await this.coordinator.close();
    await this.#group.stop();
    await this.#transport.stop();
  }

  #onRole({ role, term }: ReplicaStatus): void {
    this.#leadership.set(role === 'StateLeader' ? term : undefined);
    if (role === 'StateLeader') void this.#registerAddress();
  }

  /** A group that began without `agreement` has no address for its member. Gateways that join later need the one that is configured now. */
  async #registerAddress(): Promise<void> {
    const [{ name, clock }, address = ''] = [this.#options, this.#ownAddress];
    const own = this.#group.status?.members.find((member) => member.name === name);
    if (own === undefined || isAddress(own.address) || !isAddress(address)) return;
    const register = () => this.#group.changeMembers([{ change: 'add', name, address, role: 'voter' }], RETRY_MS);
    await untilDone(clock, RETRY_MS, register, this.#stopped.signal);
  }

  #onFailed(error: unknown): void {
    this.#failure = error;
    // Clear the member id, so that the disk id is registered again after recovery.
    this.#memberId = undefined;
    this.#leadership.set(undefined);
    this.#options.log.error(
      { code: codeOf(error), reason: messageOf(error) },
      'consensus is not running on this gateway',
    );
  }

  /** Registers this gateway's disk id when it joins the Raft group, or rejoins under a new member id. */
  async #onMembers(): Promise<void> {
    const { status, disk } = this.#group;
    if (status === undefined || disk === undefined) return;
    this.#failure = undefined;
    if (status.id === this.#memberId) return;
    this.#memberId = status.id;
    await Promise.all([this.#registerDisk(status.id, disk), removeSeed(this.#options.dataDir)]);
  }

  #diskOf(id: number): string | undefined {
    const { keyValues } = this.#machine.state.query({ key: `${DISKS_PREFIX}${id}` });
    return keyValues[0]?.value;
  }

  /** Replicates this member's disk id, so that peers can detect when the disk is lost. */
  async #registerDisk(id: number, disk: string): Promise<void> {
    const { signal } = this.#stopped;
    const key = `${DISKS_PREFIX}${id}`;
    const transaction = {
      compare: [{ key, target: 'createRevision' as const, op: '=' as const, value: 0 }],
      success: [{ op: 'put' as const, key, value: disk }],
      failure: [],
    };
    while (!signal.aborted && this.#failure === undefined && this.#memberId === id) {
      const isKnown = await this.coordinator.transaction(transaction, { signal }).then(
        () => true,
        () => false,
      );
      if (isKnown) return;
      await delay(this.#options.clock, RETRY_MS, signal);
    }
  }
}

function roleOf(status: ReplicaStatus | undefined): ConsensusStatus['role'] {
  if (status === undefined) return 'waiting';
  const own = status.members.find(({ id }) => id === status.id);
  switch (status.role) {
    case 'StateLeader':
      return 'leader';
    case 'StateFollower':
      return own?.role === 'learner' ? 'learner' : 'follower';
    default:
      return 'candidate';
  }
}
