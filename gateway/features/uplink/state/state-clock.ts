import { duration } from '../../../../core/base/command/output.ts';
import type { Clock } from '../../../../core/base/time/index.ts';

const OFFSET_MS_MAX = 60_000;
/** A sample of the hub's time is ignored after this long, since the hub's clock may have been set meanwhile. */
const SAMPLE_AGE_MS_MAX = 86_400_000;

const offsetText = (aheadMs: number): string =>
  `${duration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'} the hub's`;

/**
 * Compares a site's clock with its hub's. The hub's time is extrapolated on the monotonic clock, so a jump of the site's wall clock is
 * detected without a new request.
 */
export class HubClock {
  readonly #clock: Clock;
  #sample: { hubMs: number; askedMs: number; heardMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The hub read `hubMs` between the monotonic time `askedMs` and now. */
  note(hubMs: number | undefined, askedMs: number): void {
    this.#sample = hubMs === undefined ? undefined : { hubMs, askedMs, heardMs: this.#clock.monotonicMs() };
  }

  /** Describes a difference between the two clocks, if there is one beyond what the request's round trip can explain. */
  get problem(): string | undefined {
    const [sample, nowMs] = [this.#sample, this.#clock.monotonicMs()];
    if (sample === undefined || nowMs - sample.heardMs > SAMPLE_AGE_MS_MAX) return undefined;
    const aheadAt = (atMs: number): number => this.#clock.wallMs() - (nowMs - atMs) - sample.hubMs;
    const aheadMs = Math.max(0, aheadAt(sample.askedMs)) + Math.min(0, aheadAt(sample.heardMs));
    return Math.abs(aheadMs) > OFFSET_MS_MAX ? `The site's clock is ${offsetText(aheadMs)}.` : undefined;
  }
}
