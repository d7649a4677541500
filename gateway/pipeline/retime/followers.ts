import { DISAGREEMENT_MS } from '../../../core/base/time/index.ts';
import type { ClockEra, StampedReading } from '../../../core/protocol/index.ts';
import type { Entry } from './entries.ts';

const bootOf = ({ site, device, boot }: StampedReading): string => `${site}/${device}/${boot}`;

/**
 * Decides which readings took their time from a broker's wrong clock, and so need correcting.
 *
 * The time quality `tq: sync` does not say which time server a device uses. If its timestamps match the wrong receive times, it
 * synchronizes to mesh time. A backlog with correct timestamps can also match them briefly when the broker's clock is behind, but
 * that device's next readings are then ahead of their receive times.
 */
export class Followers {
  readonly #era: ClockEra;
  /** By device boot: the highest `seq` whose timestamp matched its receive time, and the highest whose timestamp was ahead of it. */
  readonly #boots = new Map<string, { matching: number; ahead: number }>();

  constructor(era: ClockEra) {
    this.#era = era;
  }

  /** Records how a reading's timestamp compares with its receive time. Call it for all entries before any `wrongReading` call. */
  note(entry: Entry): void {
    if (entry.kind !== 'synced') return;
    const { reading, leadMs } = entry;
    const { seq = 0 } = reading;
    const boot = this.#boots.get(bootOf(reading)) ?? { matching: 0, ahead: 0 };
    this.#boots.set(bootOf(reading), boot);
    if (Math.abs(leadMs) <= DISAGREEMENT_MS) boot.matching = Math.max(boot.matching, seq);
    // Counts a timestamp as ahead only if it leads the receive time by less than half the clock correction. A device whose clock
    // was corrected before the broker's leads by the whole correction.
    else if (leadMs > 0 && this.#era.offsetsMs.some((offsetMs) => leadMs < offsetMs / 2))
      boot.ahead = Math.max(boot.ahead, seq);
  }

  /** The entry's reading if its timestamp came from the broker's wrong clock and needs correcting; otherwise undefined. */
  wrongReading(entry: Entry): StampedReading | undefined {
    if (entry.kind === 'refused') return undefined;
    const { reading } = entry;
    if (entry.kind === 'received') return reading;
    const { matching = 0, ahead = 0 } = this.#boots.get(bootOf(reading)) ?? {};
    if (matching <= ahead || (reading.seq ?? 0) <= ahead) return undefined;
    if (entry.kind === 'late') return reading;
    const { earliestMs, offsetsMs } = this.#era;
    const { leadMs } = entry;
    const fitsEra = offsetsMs.some((offsetMs) => Math.abs(leadMs) < Math.abs(leadMs - offsetMs));
    return fitsEra && leadMs <= DISAGREEMENT_MS && reading.tsMs >= earliestMs ? reading : undefined;
  }
}
