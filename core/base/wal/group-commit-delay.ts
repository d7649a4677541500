/** The delay is disabled if syncs are faster than this, because waiting would cost more than it saves. */
const SYNC_MS_MIN = 2;
/** How long to wait for callers to append again after an fsync, as a fraction of its duration. Later appends are unrelated. */
const RETURN_SHARE = 0.5;
const RETURN_MS_MAX = 5;
/** A wait succeeds if this fraction of the expected records arrives. */
const SHARE_MIN = 0.75;
const SKIPS_MAX = 64;

/**
 * An adaptive group-commit delay. Callers that await each record all append again right after a sync. Committing the first at
 * once would make the rest wait for two syncs, so the group waits briefly for the expected number (Helland et al. 1988, "Group
 * Commit Timers and High Volume Transaction Systems"). Failed waits back off exponentially.
 */
export class GroupCommitDelay {
  #expected = 0;
  #untilMs = Number.NEGATIVE_INFINITY;
  #misses = 0;
  #skips = 0;

  /** `waiting`: the records that queued during the sync. */
  groupEnded(group: { records: number; tookMs: number; waiting: number }, nowMs: number): void {
    this.#expected = group.records + group.waiting;
    const returnMs = Math.min(group.tookMs * RETURN_SHARE, RETURN_MS_MAX);
    this.#untilMs = group.tookMs < SYNC_MS_MIN ? Number.NEGATIVE_INFINITY : nowMs + returnMs;
  }

  /** How long to wait, and for how many records; undefined to commit now. */
  wanted(waiting: number, nowMs: number): { records: number; waitMs: number } | undefined {
    if (nowMs >= this.#untilMs || waiting >= this.#expected) return undefined;
    if (this.#skips > 0) {
      this.#skips--;
      return undefined;
    }
    return { records: this.#expected, waitMs: this.#untilMs - nowMs };
  }

  /** Reports the number of queued records after a wait. */
  came(waiting: number): void {
    this.#misses = waiting >= this.#expected * SHARE_MIN ? 0 : this.#misses + 1;
    if (this.#misses > 0) this.#skips = Math.min(SKIPS_MAX, 2 ** this.#misses);
  }
}
