/** A sync that is quicker costs less than waiting would. */
const SYNC_MS_MIN = 2;
/** Callers are back within a moment, or on a busy machine within a part of what a sync takes; what comes later does not come because of it. */
const RETURN_SHARE = 0.5;
const RETURN_MS_MAX = 5;
/** So much of what was expected must come for the next wait to be worth it. */
const SHARE_MIN = 0.75;
const SKIPS_MAX = 64;

/**
 * For how many records a group waits. Callers that wait for each record come back together right after their group is synced. A group that begins with
 * the first of them leaves the others to the next sync, so that each waits for two; waiting a moment for as many as there were makes it one (Helland et
 * al. 1988, "Group Commit Timers and High Volume Transaction Systems"). Where they do not come back, it is tried ever more seldom.
 */
export class GroupCommitDelay {
  #expected = 0;
  #untilMs = Number.NEGATIVE_INFINITY;
  #misses = 0;
  #skips = 0;

  /** Tells of a group that was synced, and of the records that have been waiting behind it. */
  groupEnded(group: { records: number; tookMs: number; waiting: number }, nowMs: number): void {
    this.#expected = group.records + group.waiting;
    const returnMs = Math.min(group.tookMs * RETURN_SHARE, RETURN_MS_MAX);
    this.#untilMs = group.tookMs < SYNC_MS_MIN ? Number.NEGATIVE_INFINITY : nowMs + returnMs;
  }

  /** How long to wait for how many records; undefined when it is better not to. */
  wanted(waiting: number, nowMs: number): { records: number; waitMs: number } | undefined {
    if (nowMs >= this.#untilMs || waiting >= this.#expected) return undefined;
    if (this.#skips > 0) {
      this.#skips--;
      return undefined;
    }
    return { records: this.#expected, waitMs: this.#untilMs - nowMs };
  }

  /** Tells how many there were after a wait. */
  came(waiting: number): void {
    this.#misses = waiting >= this.#expected * SHARE_MIN ? 0 : this.#misses + 1;
    if (this.#misses > 0) this.#skips = Math.min(SKIPS_MAX, 2 ** this.#misses);
  }
}
