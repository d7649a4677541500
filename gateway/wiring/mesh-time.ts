import { type Clock, PLAUSIBLE_SINCE_MS, StepLog, type TimeDoubt } from '../../core/base/time/index.ts';
import type { ClockService } from '../clock-sync/index.ts';

/**
 * Mesh time, the time that the site's nodes synchronize to. Clock synchronization needs consensus, whose messages need timestamps, so this
 * gives the machine's time until it follows the clock service.
 */
export class MeshTime {
  /** Its wallMs() is mesh time. It is only for timestamps; all else uses the machine's clock. */
  readonly clock: Clock;
  /** Tracks whether `clock` can be trusted, and when it was stepped. */
  readonly trust: StepLog;
  #service: ClockService | undefined;

  constructor(machine: Clock) {
    this.clock = {
      monotonicMs: () => machine.monotonicMs(),
      wallMs: () => this.#service?.wallMs() ?? machine.wallMs(),
      setTimer: (delayMs, callback, precision) => machine.setTimer(delayMs, callback, precision),
    };
    this.trust = new StepLog(this.clock.monotonicMs, () => this.#doubt());
  }

  follow(service: ClockService): void {
    this.#service = service;
  }

  get isKnown(): boolean {
    return this.#service?.isKnown === true;
  }

  /** Whether mesh time may be far behind, as after a boot without a real-time clock. */
  get mayBeBehind(): boolean {
    const doubt = this.trust.doubt();
    return doubt === 'implausible' || doubt === 'behind';
  }

  /** Mesh time and its uncertainty, for hybrid logical timestamps. */
  get stamps(): { clock: Clock; uncertaintyMs: () => number } {
    return { clock: this.clock, uncertaintyMs: () => this.#service?.uncertaintyMs() ?? Number.POSITIVE_INFINITY };
  }

  #doubt(): TimeDoubt | undefined {
    if (this.#service !== undefined) return this.#service.doubt();
    return this.clock.wallMs() < PLAUSIBLE_SINCE_MS ? 'implausible' : 'unsynchronized';
  }
}
