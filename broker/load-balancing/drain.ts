import type { Role } from '../../core/auth/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';

export interface DrainOptions {
  clock: Clock;
  random: Random;
  drainableClients: () => { close(): void }[];
  moveSessions: () => void;
}

/** Time for clients that follow the broker list to finish in-flight work and move. */
const GRACE_MS = 5_000;
/** Remaining clients are closed in about this many batches, to avoid overloading the other brokers. */
const BATCHES = 50;
const BATCH_MIN = 5;
const BATCH_INTERVAL_MS = 200;

/** Whether a role may stay connected to a draining broker, which administrative clients must still reach. */
export function staysWhileDraining(role: Role): boolean {
  return role === 'operator' || role === 'console' || role === 'store';
}

/**
 * Disconnects clients after a grace period, in small batches with jitter, and moves offline sessions. Runs until undone, to catch
 * clients that were still connecting.
 */
export class Drain {
  readonly #options: DrainOptions;
  #timer: Timer | undefined;

  constructor(options: DrainOptions) {
    this.#options = options;
  }

  get isDraining(): boolean {
    return this.#timer !== undefined;
  }

  begin(): boolean {
    if (this.isDraining) return false;
    this.#timer = this.#options.clock.setTimer(GRACE_MS, () => this.#closeBatch(this.#batchSize()));
    return true;
  }

  undo(): boolean {
    if (this.#timer === undefined) return false;
    this.#timer.cancel();
    this.#timer = undefined;
    return true;
  }

  #batchSize(): number {
    return Math.max(BATCH_MIN, Math.ceil(this.#options.drainableClients().length / BATCHES));
  }

  #closeBatch(size: number): void {
    const { clock, random, drainableClients } = this.#options;
    this.#options.moveSessions();
    for (const client of drainableClients().slice(0, size)) client.close();
    const delayMs = BATCH_INTERVAL_MS * (0.5 + random.next());
    this.#timer = clock.setTimer(delayMs, () => this.#closeBatch(size));
  }
}
