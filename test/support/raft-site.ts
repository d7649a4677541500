import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { type Random, seededRandom } from '../../core/base/random/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import type { LogFs } from '../../core/base/wal/index.ts';
import { GroupNode, type GroupNodeOptions } from '../../gateway/cluster/consensus/index.ts';
import { GroupMachine } from '../../gateway/cluster/coordination/drivers/log/index.ts';
import { RaftCoordinator } from '../../gateway/cluster/coordination/drivers/raft/index.ts';
import { TcpTransport } from '../../gateway/cluster/transport/index.ts';
import { eventually } from './eventually.ts';
import { ShiftedClock } from './shifted-clock.ts';

const HOME = { site: 'home', siteKey: 'the key of a site, for tests' };

/** One gateway's Raft member in this process, with a real disk and real sockets. */
export interface SiteMember {
  name: string;
  group: GroupNode;
  machine: GroupMachine;
  coordinator: RaftCoordinator;
  transport: TcpTransport;
  /** Simulates a crash: connections close, the port refuses new ones, and writing stops. */
  kill(): Promise<void>;
}

export type SiteOptions = Partial<Omit<GroupNodeOptions, 'name' | 'directory' | 'initialMembers'>> & {
  /** A member's file system, by default the real one. */
  fsOf?: (name: string) => LogFs | undefined;
  /** Offset of a member's wall clock as its transport sees it. Default 0. */
  aheadMsOf?: (name: string) => number;
  /** Gives each member a different, fixed election timeout. With random ones, any number of votes in a row may be split. */
  isStaggered?: boolean;
};
/** A site's name and key. */
export type SiteIdentity = typeof HOME;

const DISKS = 'disks/';

/** Fixes a replica's election timeout at the fraction `share` of its range, by replacing the random stream that it forks for elections. */
function fixElectionTimeout(random: Random, share: number): void {
  const fork = random.fork.bind(random);
  random.fork = (name) => {
    const forked = fork(name);
    if (name === 'elections') forked.below = (bound) => Math.floor(share * bound);
    else fixElectionTimeout(forked, share);
    return forked;
  };
}

/** A site of gateways that form a Raft group. */
export class RaftSite {
  readonly folder: string;
  readonly members = new Map<string, SiteMember>();
  readonly #addresses = new Map<string, string>();
  readonly #options: SiteOptions;
  readonly #identity: SiteIdentity;
  readonly #cuts = new Set<string>();
  #initial: string[] = [];

  constructor(folder: string, options: SiteOptions = {}, identity: SiteIdentity = HOME) {
    this.folder = folder;
    this.#options = options;
    this.#identity = identity;
  }

  static async start(count: number, options: SiteOptions = {}, identity = HOME): Promise<RaftSite> {
    const site = new RaftSite(await mkdtemp(join(tmpdir(), 'lattice-raft-')), options, identity);
    site.#initial = Array.from({ length: count }, (_, at) => `gateway-${at + 1}`);
    const transports = await Promise.all(site.#initial.map((name) => site.#openTransport(name)));
    await Promise.all(site.#initial.map((name, at) => site.#startMember(name, transports[at] as TcpTransport)));
    // A new group bootstraps once its members have contacted each other.
    await eventually(() => {
      if (!site.all.every(({ group }) => group.status?.leader !== undefined)) throw new Error('Not all know a leader.');
    });
    return site;
  }

  /** Restarts a member on its data, or starts a new one that waits to be added. */
  async startMember(name: string): Promise<SiteMember> {
    const transport = await this.#openTransport(name);
    return this.#startMember(name, transport);
  }

  addressOf(name: string): string {
    return this.#addresses.get(name) as string;
  }

  get all(): SiteMember[] {
    return [...this.members.values()];
  }

  member(name: string): SiteMember {
    return this.members.get(name) as SiteMember;
  }

  async leader(): Promise<SiteMember> {
    return eventually(() => {
      const found = this.all.find(({ group }) => group.status?.role === 'StateLeader');
      if (found === undefined) throw new Error('There is no leader.');
      return found;
    });
  }

  /** Silently drops frames and streams between the two members, in both directions. */
  cut(one: string, other: string): void {
    this.#cuts.add(`${one} ${other}`).add(`${other} ${one}`);
  }

  mend(): void {
    this.#cuts.clear();
  }

  /** Registers a member's disk id with the group, as gateways do. */
  async registerDisk({ group, coordinator }: SiteMember): Promise<void> {
    await eventually(() => coordinator.put(`${DISKS}${group.status?.id ?? 0}`, group.disk as string));
  }

  async stop(): Promise<void> {
    await Promise.all(this.all.map((member) => member.kill()));
    await rm(this.folder, { recursive: true, force: true });
  }

  async #openTransport(name: string): Promise<TcpTransport> {
    const port = Number(this.#addresses.get(name)?.split(':')[1] ?? 0);
    const transport = new TcpTransport({
      own: { site: this.#identity.site, name },
      siteKey: this.#identity.siteKey,
      listen: { host: '127.0.0.1', port },
      clock: new ShiftedClock(this.#options.aheadMsOf?.(name) ?? 0),
      random: seededRandom(`${name} transport`),
      log: pino({ level: 'silent' }),
    });
    const send = transport.send.bind(transport);
    const sendStream = transport.sendStream.bind(transport);
    const isCut = (peer: string): boolean => this.#cuts.has(`${name} ${peer}`);
    transport.send = (peer, channel, bytes) => isCut(peer) || send(peer, channel, bytes);
    transport.sendStream = (peer, ...rest) =>
      isCut(peer) ? Promise.reject(new Error('The network is cut.')) : sendStream(peer, ...rest);
    await transport.start();
    this.#addresses.set(name, `127.0.0.1:${transport.address.port}`);
    return transport;
  }

  async #startMember(name: string, transport: TcpTransport): Promise<SiteMember> {
    const random = seededRandom(`${name} ${process.hrtime.bigint()}`);
    const machine = new GroupMachine({ client: `leader-${name}-${random.below(2 ** 32)}` });
    const initialMembers = this.#initial.map((each) => ({ name: each, address: this.addressOf(each) }));
    const { fsOf, aheadMsOf: _, isStaggered, ...options } = this.#options;
    if (isStaggered) fixElectionTimeout(random, this.#initial.indexOf(name) / this.#initial.length);
    const fs = fsOf?.(name);
    const group = new GroupNode(
      { name, directory: join(this.folder, name), initialMembers, ...options },
      {
        clock: systemClock,
        random,
        log: pino({ level: 'silent' }),
        transport,
        machine,
        duties: machine,
        diskOf: (id) => machine.state.query({ key: `${DISKS}${id}` }).keyValues[0]?.value,
        ...(fs === undefined ? {} : { fs }),
      },
    );
    const coordinator = new RaftCoordinator({ group, machine, clock: systemClock, random });
    const member: SiteMember = {
      name,
      group,
      machine,
      coordinator,
      transport,
      kill: async () => {
        await transport.stop();
        await coordinator.close();
        await group.stop();
        this.members.delete(name);
      },
    };
    this.members.set(name, member);
    await group.start();
    return member;
  }
}
