import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { aborted, delay } from '../../../core/base/time/index.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { type Coordinator, Election, Session } from '../coordination/index.ts';
import type { TcpTransport } from '../transport/index.ts';
import { AdvertisedAddresses } from './advertised-addresses.ts';
import type { ExternalConsensusConfig } from './config.ts';
import { connectionsOf, connectionTo } from './connections.ts';
import { watchMembers } from './engine-members.ts';
import { Leadership } from './leadership.ts';
import { migrateWhileLeading, withMigratedReads } from './migrated-kv.ts';
import type { Consensus, ConsensusOptions } from './types.ts';

const ELECTION = 'site-leader';
const RETRY_MS = 1_000;
const STATUS_TIMEOUT_MS = 1_000;

/** Consensus through etcd or ZooKeeper, which the site's gateways use for leader election and discovery. */
export class ExternalConsensus implements Consensus {
  readonly driver: ExternalConsensusConfig['driver'];
  readonly coordinator: Coordinator;
  readonly transport: TcpTransport;
  problems: NonNullable<Consensus['problems']> = [];
  readonly #config: ExternalConsensusConfig;
  readonly #addresses: AdvertisedAddresses;
  readonly #options: ConsensusOptions;
  readonly #leadership = new Leadership();
  readonly #stopped = new AbortController();
  #campaigning: Promise<void> = Promise.resolve();
  #latest = { term: 0, revision: 0 };

  constructor(coordinator: Coordinator, config: ExternalConsensusConfig, options: ConsensusOptions) {
    this.driver = config.driver;
    this.coordinator = withMigratedReads(coordinator);
    this.#leadership.listen(migrateWhileLeading(coordinator, options));
    this.transport = connectionsOf(config, options);
    this.#addresses = new AdvertisedAddresses({
      ...options,
      coordinator,
      transport: this.transport,
      advertise: config.advertise,
    });
    this.#config = config;
    this.#options = options;
  }

  /** Rejects with PORT_TAKEN or PORT_UNUSABLE. */
  async start(): Promise<void> {
    await this.transport.start();
    void this.#addresses.run(this.#stopped.signal);
    void watchMembers(this.#config, { ...this.#options, signal: this.#stopped.signal }, (problems) => {
      this.problems = problems;
    });
    this.#campaigning = this.#campaign();
  }

  get listen(): { host: string; port: number } {
    return this.transport.address;
  }

  /** Never rejects: the gateways' members and addresses are reported even while the engine is unusable. */
  async status(): Promise<ConsensusStatus> {
    const { name: own, members } = this.#options;
    const options = { timeoutMs: STATUS_TIMEOUT_MS };
    const [engine, election] = await Promise.allSettled([
      this.coordinator.status(options),
      new Election(ELECTION).leader(this.coordinator, options),
    ]);
    if (engine.status === 'fulfilled') this.#latest = { term: engine.value.term, revision: engine.value.revision };
    const leader = election.status === 'fulfilled' ? election.value?.value : undefined;
    return {
      driver: this.driver,
      role: leader === own ? 'leader' : 'client',
      ...(election.status === 'rejected' && { reason: messageOf(election.reason) }),
      ...(leader === undefined ? {} : { leader }),
      ...this.#latest,
      members: members.map((name) => {
        const address = this.#addresses.of(name);
        return {
          name,
          role: 'voter' as const,
          ...connectionTo(this.transport, name),
          ...(address === undefined ? {} : { address }),
        };
      }),
    };
  }

  onLeadership(listener: (fencingToken: number | undefined) => void): () => void {
    return this.#leadership.listen(listener);
  }

  /** The members are fixed by the configuration, so the listener is called once. */
  onMembers(listener: (names: string[]) => void): () => void {
    listener([...this.#options.members]);
    return () => {};
  }

  async changeMembers(): Promise<never> {
    throw new LatticeError(
      'MEMBER_CHANGE_REFUSED',
      `This cluster uses ${this.driver}; change its members with that engine's tools.`,
    );
  }

  async transferTo(): Promise<never> {
    throw new LatticeError(
      'MEMBER_CHANGE_REFUSED',
      `This cluster uses ${this.driver}; leadership passes to the next candidate when the leader stops.`,
    );
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#campaigning;
    await this.coordinator.close();
    await this.transport.stop();
  }

  async #campaign(): Promise<void> {
    const { clock, random, name, log } = this.#options;
    const { signal } = this.#stopped;
    const election = new Election(ELECTION);
    while (!signal.aborted) {
      try {
        const session = await Session.open(this.coordinator, { clock, random }, { signal });
        try {
          const leadership = await election.campaign(session, name, { signal });
          this.#leadership.set(leadership.fencingToken);
          await aborted(AbortSignal.any([leadership.lost, signal]));
        } finally {
          this.#leadership.set(undefined);
          await session.close();
        }
      } catch (error) {
        if (signal.aborted) return;
        log.warn({ err: error }, 'failed to campaign for site leadership');
        await delay(clock, RETRY_MS, signal);
      }
    }
  }
}
