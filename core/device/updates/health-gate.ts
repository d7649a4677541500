import type { UpdateEvent } from './machine.ts';

export interface GateLimits {
  /** How long a new release must stay connected, with readings acknowledged, to count as healthy. */
  stayMs: number;
  /** The deadline for becoming healthy, from the release's start. */
  withinMs: number;
}

export const GATE_LIMITS: GateLimits = { stayMs: 30_000, withinMs: 600_000 };

/** Decides whether a release on trial is healthy. Times are monotonic. */
export class HealthGate {
  readonly #limits: GateLimits;
  readonly #startedMs: number;
  /** The current connection's start time, and the count of acknowledged readings then. */
  #up: { sinceMs: number; acknowledged: number } | undefined;
  #wasUp = false;
  /** Set if no broker was reachable at some time, which excuses a missed deadline. */
  sawOutage = false;

  constructor(limits: GateLimits, startedMs: number) {
    this.#limits = limits;
    this.#startedMs = startedMs;
  }

  /** `acknowledged`: the readings that brokers have acknowledged since startup. */
  linkUp(nowMs: number, acknowledged: number): void {
    this.#up = { sinceMs: nowMs, acknowledged };
    this.#wasUp = true;
  }

  linkDown(): void {
    this.#up = undefined;
  }

  get isUp(): boolean {
    return this.#up !== undefined;
  }

  /** The verdict, once there is one. */
  look(nowMs: number, acknowledged: number): UpdateEvent | undefined {
    const { stayMs, withinMs } = this.#limits;
    const hasStayed = this.#up !== undefined && nowMs - this.#up.sinceMs >= stayMs;
    if (hasStayed && acknowledged > (this.#up?.acknowledged ?? 0)) return { type: 'well' };
    if (nowMs - this.#startedMs < withinMs) return undefined;
    if (this.sawOutage) return { type: 'postponed' };
    const within = `within ${Math.round(withinMs / 1_000)} s`;
    if (!this.#wasUp) return { type: 'unwell', reason: `The release did not connect ${within}.` };
    const reason = hasStayed ? 'No reading was acknowledged' : 'The release did not stay connected';
    return { type: 'unwell', reason: `${reason} ${within}.` };
  }
}
