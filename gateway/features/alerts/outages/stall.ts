import type { Clock } from '../../../../core/base/time/index.ts';
import { SHARD_COUNT } from '../../../../core/protocol/index.ts';
import type { Report } from '../core/index.ts';
import type { InboxWriter } from '../evaluation/inbox-writer.ts';

/** Rule evaluation, or the writing of queued observations, counts as stuck after this long without progress. */
const STUCK_MS = 30_000;
/**
 * A stall is reported after this many consecutive failed checks, which take longer than a failover. Checks are counted, not timed, so that
 * a suspended machine does not wake up with a fault.
 */
const FAILED_CHECKS = 45;

/** Notices when the site does not evaluate its rules, in which case it cannot report "no data" either. */
export class Stall {
  reason: string | undefined;
  readonly #clock: Clock;
  readonly #lastMs = { round: Number.NEGATIVE_INFINITY, flush: 0, report: 0 };
  #batches = 0;
  #failures = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call after each round over all rules. */
  noteRound(): void {
    this.#lastMs.round = this.#clock.monotonicMs();
  }

  /** The health flags for the status report that this gateway sends to its peers. */
  report({ unsent, batches }: InboxWriter): Pick<Report, 'isEvaluating' | 'isStuck'> {
    const [nowMs, lastMs] = [this.#clock.monotonicMs(), this.#lastMs];
    if (unsent === 0 || batches !== this.#batches) lastMs.flush = nowMs;
    [this.#batches, lastMs.report] = [batches, nowMs];
    return { isEvaluating: nowMs - lastMs.round < STUCK_MS, isStuck: nowMs - lastMs.flush > STUCK_MS };
  }

  /** Call each second, without `reports` once there are no rules. */
  check(reports: readonly Report[] | undefined): void {
    const fault = reports && this.#faultOf(reports);
    this.#failures = fault === undefined ? 0 : this.#failures + 1;
    this.reason = this.#failures >= FAILED_CHECKS ? fault : undefined;
  }

  #faultOf(reports: readonly Report[]): string | undefined {
    if (new Set(reports.flatMap(({ currentShards }) => currentShards)).size < SHARD_COUNT)
      return 'the readings of some devices are not being checked';
    const isStuck = reports.some((each) => each.isStuck) || this.#clock.monotonicMs() - this.#lastMs.report > STUCK_MS;
    return !isStuck && reports.some(({ isEvaluating }) => isEvaluating)
      ? undefined
      : 'the alert rules are not being evaluated';
  }
}
