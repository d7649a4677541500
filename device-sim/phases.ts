import type { Clock, Timer } from '../core/base/time/index.ts';
import type { Network } from './network/index.ts';
import type { Scenario } from './scenario.ts';
import type { FleetStats } from './summary/index.ts';

export interface PhasesDeps {
  clock: Clock;
  stats: FleetStats;
  /** Undefined if no phase degrades the network. */
  network: Network | undefined;
}

/** Steps a run through its phases, switching the statistics and network conditions. */
export class Phases {
  readonly #scenario: Pick<Scenario, 'phases' | 'brokers'>;
  readonly #deps: PhasesDeps;
  #timer: Timer | undefined;

  constructor(scenario: Pick<Scenario, 'phases' | 'brokers'>, deps: PhasesDeps) {
    this.#scenario = scenario;
    this.#deps = deps;
  }

  start(): void {
    this.#enter(0);
  }

  /** Restores the network, so that queued readings can drain. */
  stop(): void {
    this.#timer?.cancel();
    this.#deps.network?.set(undefined);
  }

  #enter(index: number): void {
    const phase = this.#scenario.phases[index];
    if (phase === undefined) return;
    const { clock, stats, network } = this.#deps;
    const { name, durationS, network: conditions } = phase;
    stats.enterPhase(name);
    const only = conditions?.broker;
    network?.set(conditions, only === undefined ? undefined : this.#scenario.brokers[only]);
    this.#timer = clock.setTimer(durationS * 1_000, () => this.#enter(index + 1));
  }
}
