import type { ClockEra, StampedReading } from '../../../core/protocol/index.ts';
import { DISAGREEMENT_MS } from '../../../core/time/index.ts';
import type { Entry } from './entries.ts';

const bootOf = ({ site, device, boot }: StampedReading): string => `${site}/${device}/${boot}`;

/**
 * Decides which readings took their time from a broker's wrong clock, and so need correcting.
 *
 * `tq: sync` does not say which time server a device follows. A device whose timestamps match the wrong receive times follows the
 * mesh. A backlog with true timestamps can match them too, briefly, when the clock is behind; its next readings are then ahead of
 * their receive times.
 */
export class Followers {
  readonly #era: ClockEra;
  /** By device boot: the highest `seq` whose timestamp matched its receive time, and the highest whose timestamp was ahead of it. */
  readonly #boots = new Map<string, { matching: number; ahead: number }>();

  constructor(era: ClockEra) {
    this.#era = era;
  }

  /** Call for all entries of the era before `wrongReading`. */
  note(entry: Entry): void {
    if (entry.kind !== 'synced') return;
    const { reading, leadMs } = entry;
    const { seq = 0 } = reading;
    const boot = this.#boots.get(bootOf(reading)) ?? { matching: 0, ahead: 0 };
    this.#boots.set(bootOf(reading), boot);
    if (Math.abs(leadMs) <= DISAGREEMENT_MS) boot.matching = Math.max(boot.matching, seq);
    // Counts a timestamp as ahead only by less than half the clock step: a device that steps before the broker leads by all of
    // it.
    else if (leadMs > 0 && this.#era.offsetsMs.some((offsetMs) => leadMs < offsetMs / 2))
      boot.ahead = Math.max(boot.ahead, seq);
  }

  /** The entry's reading, if its timestamp is as wrong as the era's clock. */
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
