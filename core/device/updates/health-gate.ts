export interface GateLimits {
  /** How long a new release must stay connected, with readings acknowledged, to count as healthy. */
  stayMs: number;
  /** The deadline for becoming healthy, from the release's start. */
  withinMs: number;
}

export const GATE_LIMITS: GateLimits = { stayMs: 30_000, withinMs: 600_000 };

export type Verdict = { verdict: 'well' } | { verdict: 'waiting' } | { verdict: 'unwell'; reason: string };

/** Decides whether a release on trial is healthy. Times are monotonic. */
export class HealthGate {
  readonly #limits: GateLimits;
  readonly #startedMs: number;
  /** The current connection's start time, and the count of acknowledged readings then. */
  #up: { sinceMs: number; acknowledged: number } | undefined;
  #wasUp = false;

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

  look(nowMs: number, acknowledged: number): Verdict {
    const { stayMs, withinMs } = this.#limits;
    const hasStayed = this.#up !== undefined && nowMs - this.#up.sinceMs >= stayMs;
    if (hasStayed && acknowledged > (this.#up?.acknowledged ?? 0)) return { verdict: 'well' };
    if (nowMs - this.#startedMs < withinMs) return { verdict: 'waiting' };
    const within = `within ${Math.round(withinMs / 1_000)} s`;
    if (!this.#wasUp) return { verdict: 'unwell', reason: `The release did not connect ${within}.` };
    const reason = hasStayed ? 'No reading was acknowledged' : 'The release did not stay connected';
    return { verdict: 'unwell', reason: `${reason} ${within}.` };
  }
}
