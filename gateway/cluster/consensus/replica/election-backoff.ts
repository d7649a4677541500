/** Limit on the ticks by which a slow vote write extends the timeout, since the disk may be full. */
const TICKS_MAX = 200;
/** A candidate waits up to 2 ** 4 times as long for its votes. */
const DOUBLINGS_MAX = 4;

/**
 * Weights each tick towards the election timeout, so that elections succeed on slow disks. No leader can be elected while a vote
 * is being written here, and the others may need as long for theirs, so the timeout is extended by both. The others' disks may be
 * slower still, so a candidate also doubles its timeout after each failed election.
 */
export class ElectionBackoff {
  #ticks = 0;

  /** `failedElections` is the number of this candidate's previous failed elections. */
  countOf(electionTicks: number, isWritingVote: boolean, failedElections = 0): number {
    if (!isWritingVote) {
      this.#ticks = 0;
      return electionTicks / 2 ** Math.min(failedElections, DOUBLINGS_MAX);
    }
    this.#ticks += 1;
    return this.#ticks <= TICKS_MAX ? -electionTicks : 0;
  }
}
