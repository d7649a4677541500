import type { CallOptions, CoordinatorStatus } from '../../../../../core/coordination/types.ts';
import { GroupMachine, LogCoordinator, token } from '../log/index.ts';
import type { ZooKeeperDriverConfig } from './config.ts';
import { type ZooKeeperDeps, ZooKeeperLog } from './log.ts';
import { findLeader } from './probes.ts';

/** Connects in the background, and reconnects until it is closed. */
export class ZooKeeperCoordinator extends LogCoordinator {
  readonly #endpoints: readonly string[];
  readonly #deps: ZooKeeperDeps;
  readonly #log: ZooKeeperLog;
  readonly #machine: GroupMachine;
  readonly #running: Promise<void>;
  /** The ensemble's leader is looked up once per epoch. */
  #leader: { epoch: number; address: Promise<string | undefined> } | undefined;

  constructor(config: ZooKeeperDriverConfig, deps: ZooKeeperDeps) {
    const machine = new GroupMachine({ client: `duties-${token(deps.random)}` });
    const log = new ZooKeeperLog(config, machine, deps);
    super({ group: log, machine, clock: deps.clock, random: deps.random });
    this.#endpoints = config.endpoints;
    this.#deps = deps;
    this.#log = log;
    this.#machine = machine;
    this.#running = log.run();
  }

  async status(options?: CallOptions): Promise<CoordinatorStatus> {
    await this.get(' ', options);
    const { epoch } = this.#log;
    if (this.#leader?.epoch !== epoch) this.#leader = { epoch, address: findLeader(this.#endpoints, this.#deps.clock) };
    const leader = await this.#leader.address;
    const { revision, compactedRevision } = this.#machine.state;
    const members = this.#endpoints.map((name) => ({ name, role: 'voter' as const }));
    return { driver: 'zookeeper', ...(leader && { leader }), term: epoch, revision, compactedRevision, members };
  }

  override async close(): Promise<void> {
    await super.close();
    this.#log.close();
    await this.#running;
  }
}
