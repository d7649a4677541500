import type { Clock, Timer } from '../../core/base/time/index.ts';
import { parseAddress } from '../../core/net/host-port.ts';
import type { Consensus } from '../cluster/bootstrap/index.ts';
import type { ProbePeer } from './probe/index.ts';

export interface Role {
  term: number;
  isMaster: boolean;
  leader: string | undefined;
  members: string[];
  /** The addresses for clock offset measurements to the other gateways, as far as the cluster knows them. */
  peers: ProbePeer[];
}

const POLL_INTERVAL_MS = 1_000;

/** Reports the site's leader and members: immediately when this gateway gains or loses leadership, and by polling every second. */
export class RoleWatch {
  readonly #agreement: Consensus;
  readonly #name: string;
  readonly #clock: Clock;
  readonly #onRole: (role: Role) => void;
  #token: number | undefined;
  #members: string[] = [];
  #peers: ProbePeer[] = [];
  #lastTerm = 0;
  #timer: Timer | undefined;
  #stops: (() => void)[] = [];
  #isStopped = false;

  constructor(agreement: Consensus, name: string, clock: Clock, onRole: (role: Role) => void) {
    this.#agreement = agreement;
    this.#name = name;
    this.#clock = clock;
    this.#onRole = onRole;
  }

  start(): void {
    this.#stops = [
      this.#agreement.onLeadership((token) => {
        this.#token = token;
        void this.#poll();
      }),
      this.#agreement.onMembers((names) => {
        this.#members = names;
      }),
    ];
    void this.#again();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const stop of this.#stops) stop();
  }

  async #again(): Promise<void> {
    await this.#poll();
    if (!this.#isStopped) this.#timer = this.#clock.setTimer(POLL_INTERVAL_MS, () => void this.#again(), 'coarse');
  }

  async #poll(): Promise<void> {
    // Without a status, report no leader and keep the rest unchanged.
    const status = await this.#agreement.status().catch(() => undefined);
    if (this.#isStopped) return;
    const isMaster = this.#token !== undefined;
    // Clock sync uses the Raft term as its term. With an external engine it uses the fencing token instead, which only the leader knows.
    const told = status?.driver === 'raft' ? status : undefined;
    this.#lastTerm = Math.max(this.#lastTerm, this.#token ?? told?.term ?? 0);
    if (status !== undefined) {
      this.#peers = status.members.flatMap(({ name, address }) => {
        if (address === undefined || name === this.#name) return [];
        return [{ name, ...parseAddress(address) }];
      });
    }
    const leader = isMaster ? this.#name : told?.leader;
    this.#onRole({ term: this.#lastTerm, isMaster, leader, members: this.#members, peers: this.#peers });
  }
}
