/** Waiting for a vote to reach disk extends the election timeout for at most this many ticks, since the disk may be full. */
const TICKS_MAX = 200;
/** A candidate doubles its election timeout after each failed election, at most this many times. */
const DOUBLINGS_MAX = 4;

/**
 * Weights each tick towards the election timeout, so that elections succeed on slow disks. While this member writes a vote to
 * disk, the timeout is extended by twice the write time: once for this write, and once for the other voters' writes. Their disks
 * may be slower still, so a candidate also doubles its timeout after each failed election.
 */
export class ElectionBackoff {
  #ticks = 0;

  /** This tick's weight towards the election timeout: negative while a vote is being written, and halved per failed election. */
  countOf(electionTicks: number, isWritingVote: boolean, failedElections = 0): number {
    if (!isWritingVote) {
      this.#ticks = 0;
      return electionTicks / 2 ** Math.min(failedElections, DOUBLINGS_MAX);
    }
    this.#ticks += 1;
    return this.#ticks <= TICKS_MAX ? -electionTicks : 0;
  }
}
