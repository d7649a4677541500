import type { DurableLog } from '../../base/wal/index.ts';
import type { StatedValues } from '../../protocol/index.ts';
import type { LiveReadings } from './live-readings.ts';
import { encodeRecord, type Timestamps } from './time/index.ts';

/**
 * Writes readings to the log. Boot id and sequence number are added at publish time (boots.ts), and the timestamp may be
 * provisional until then (time/record.ts).
 */
export class Recorder {
  readonly #log: Pick<DurableLog, 'append'>;
  readonly #timestamps: Timestamps;
  readonly #live: LiveReadings | undefined;
  recorded = 0;

  /** With `live`, the machine's own readings bypass the log. */
  constructor(log: Pick<DurableLog, 'append'>, timestamps: Timestamps, live?: LiveReadings) {
    this.#log = log;
    this.#timestamps = timestamps;
    this.#live = live;
  }

  /** Resolves once the values are synced to disk. `stampMs` defaults to now. Rejects as DurableLog.append does. */
  async record(values: StatedValues, stampMs?: number): Promise<void> {
    const stamp = stampMs === undefined ? this.#timestamps.now() : this.#timestamps.given(stampMs);
    await this.#log.append(encodeRecord(values, stamp));
    this.recorded++;
  }

  /** Records the machine's own sensor values, which need no durability acknowledgement. */
  async recordOwn(values: StatedValues): Promise<void> {
    if (this.#live === undefined || this.#live.isStalled) return this.record(values);
    this.#live.add(encodeRecord(values, this.#timestamps.now()).toString('utf8'));
    this.recorded++;
  }
}
