import type { FlushState } from '../../outputs/index.ts';
import type { Span } from '../buffer/index.ts';

/** A write that a store has acknowledged but not flushed. Its records stay in the buffer, so only their positions are kept here. */
interface Write {
  span: Span;
  /** The store's rejections, by position. */
  rejected: Map<number, string>;
  /** The store's restart generation (see FlushState) before the write was sent. */
  generation: number;
  acknowledgedMs: number;
}

/** The writes that a store has acknowledged but may still lose in a crash. Times are monotonic. */
export class ReplayWindow {
  #writes: Write[] = [];
  #records = 0;

  get records(): number {
    return this.#records;
  }

  add(write: Write): void {
    this.#writes.push(write);
    this.#records += write.span.to - write.span.from;
  }

  /**
   * Removes and returns the writes whose outcome is known from a check started at `checkedMs`. A write is `lost` if the store may
   * have restarted since (a newer generation), and `flushed` if `flushMs` has passed without a restart.
   */
  take({ generation, flushMs }: FlushState, checkedMs: number): { flushed: Write[]; lost: Write[] } {
    const groups = Object.groupBy(this.#writes, (write) => {
      if (write.generation < generation) return 'lost';
      return write.acknowledgedMs + flushMs <= checkedMs ? 'flushed' : 'waiting';
    });
    const { flushed = [], lost = [], waiting = [] } = groups;
    this.#writes = waiting;
    this.#records = waiting.reduce((sum, { span }) => sum + span.to - span.from, 0);
    return { flushed: joined(flushed), lost: joined(lost) };
  }
}

/** Merges adjacent writes, so that the buffer is read once for them. */
function joined(writes: readonly Write[]): Write[] {
  const runs: Write[] = [];
  for (const write of writes.toSorted((a, b) => a.span.from - b.span.from)) {
    const last = runs.at(-1);
    if (last?.span.to === write.span.from) {
      last.span.to = write.span.to;
      for (const [position, reason] of write.rejected) last.rejected.set(position, reason);
    } else runs.push({ ...write, span: { ...write.span } });
  }
  return runs;
}
