/** A slow write of a vote extends the election timeout for at most this many ticks, since the disk may be full. */
const TICKS_MAX = 200;
/** A candidate doubles its election timeout after each failed election, at most this many times. */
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
