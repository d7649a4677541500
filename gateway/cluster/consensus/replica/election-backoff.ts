/** Beyond so many ticks a disk does not make this member more patient: it may be full. */
const TICKS_MAX = 200;
/** A candidate waits up to 2 ** 4 times as long for its votes. */
const DOUBLINGS_MAX = 4;

/**
 * For how much of an election time-out a tick counts. While a vote is being written to the disk here, that of whoever stands or that for
 * another, nobody can lead yet; and others take as long as this member, perhaps, to write theirs. So the time-out is that much longer: with
 * disks that take a good part of it for each sync every election would come to nothing otherwise. The others' disks may also be slower than
 * the one here: so a candidate waits twice as long after each election that came to nothing.
 */
export class ElectionBackoff {
  #ticks = 0;

  /** `vainElections`: of a candidate, how many came to nothing before this one. */
  countOf(electionTicks: number, isWritingVote: boolean, vainElections = 0): number {
    if (!isWritingVote) {
      this.#ticks = 0;
      return electionTicks / 2 ** Math.min(vainElections, DOUBLINGS_MAX);
    }
    this.#ticks += 1;
    return this.#ticks <= TICKS_MAX ? -electionTicks : 0;
  }
}
