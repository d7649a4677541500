/** What became of readings that have no number, and so cannot be told from each other: counted where it happens. */
export interface UnnumberedCounts {
  taken: number;
  stored: number;
  rejected: number;
  buffered: number;
  /** Given up at a bound of the buffer. */
  dropped: number;
}

/** What this gateway has done itself, whoever owns the devices now. It only grows, but for what is buffered. */
export class Tally {
  /** Readings that it wrote to the store, and that the store refused for good; each as often as it was written. */
  readonly written: { stored: number; rejected: number };
  readonly unnumbered: UnnumberedCounts;

  constructor(start: { written: { stored: number; rejected: number }; unnumbered: UnnumberedCounts }) {
    this.written = { ...start.written };
    this.unnumbered = { ...start.unnumbered };
  }

  takeUnnumbered(): void {
    this.unnumbered.taken++;
    this.unnumbered.buffered++;
  }

  settle(fate: 'stored' | 'rejected', isNumbered: boolean): void {
    this.written[fate]++;
    if (isNumbered) return;
    this.unnumbered[fate]++;
    this.unnumbered.buffered = Math.max(0, this.unnumbered.buffered - 1);
  }

  /** Takes over a plain reading from the cursors' counts, which cover only those that are stored. */
  addUnstored(outcome: 'rejected' | 'dropped'): void {
    this.unnumbered.taken++;
    this.unnumbered[outcome]++;
  }

  /** Declares lost readings dropped. */
  writeOff(): void {
    const { taken, stored, rejected, buffered, dropped } = this.unnumbered;
    this.unnumbered.dropped = Math.max(dropped, taken - stored - rejected - buffered);
  }

  giveUpUnnumbered(): void {
    this.unnumbered.dropped++;
    this.unnumbered.buffered = Math.max(0, this.unnumbered.buffered - 1);
  }

  /** What a store had refused was written again, and taken. */
  storeRejected(isNumbered: boolean): void {
    this.written.stored++;
    // Where another store had taken it, it counts as stored already.
    if (isNumbered || this.unnumbered.rejected === 0) return;
    this.unnumbered.rejected--;
    this.unnumbered.stored++;
  }

  /** The buffer has nothing more to give: what should still be in it was damaged. */
  noteDrained(): void {
    this.unnumbered.buffered = 0;
  }
}
