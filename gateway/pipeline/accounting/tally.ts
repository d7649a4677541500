export interface UnnumberedCounts {
  taken: number;
  stored: number;
  rejected: number;
  buffered: number;
  dropped: number;
}

/** This gateway's own counters, regardless of shard ownership. All but `buffered` only grow. */
export class Tally {
  /** How many readings were stored or permanently rejected. A reading that is written twice counts twice. */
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

  /** Counts a rejected or dropped reading that is not tracked by sequence number. The brokers' feed cursors count only stored ones. */
  addUnstored(outcome: 'rejected' | 'dropped'): void {
    this.unnumbered.taken++;
    this.unnumbered[outcome]++;
  }

  /** Counts as dropped the ingested readings without a sequence number that are neither stored, rejected nor buffered. */
  writeOff(): void {
    const { taken, stored, rejected, buffered, dropped } = this.unnumbered;
    this.unnumbered.dropped = Math.max(dropped, taken - stored - rejected - buffered);
  }

  dropUnnumbered(): void {
    this.unnumbered.dropped++;
    this.unnumbered.buffered = Math.max(0, this.unnumbered.buffered - 1);
  }

  /** Call when a replayed dead letter was stored. */
  storeRejected(isNumbered: boolean): void {
    this.written.stored++;
    // With no rejection on record, another store had accepted the reading, so it already counts as stored.
    if (isNumbered || this.unnumbered.rejected === 0) return;
    this.unnumbered.rejected--;
    this.unnumbered.stored++;
  }

  /** Call when the buffer is empty; readings still counted as buffered are lost. */
  noteDrained(): void {
    this.unnumbered.buffered = 0;
  }
}
