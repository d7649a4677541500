import type { Values } from '../core/protocol/index.ts';
import type { DurableLog } from '../core/wal/index.ts';
import type { LiveReadings } from './live-readings.ts';
import { encodeRecord, type Timestamps } from './time/index.ts';

/**
 * Takes readings in.
 *
 * A record holds neither boot nor sequence number: both are given when it is published, see boots.ts. Its stamp is final, or what is
 * known of its time until it is published, see time/record.ts.
 */
export class Recorder {
  readonly #log: Pick<DurableLog, 'append'>;
  readonly #timestamps: Timestamps;
  readonly #live: LiveReadings | undefined;
  recorded = 0;

  /** With `live` the machine's own readings go that way. */
  constructor(log: Pick<DurableLog, 'append'>, timestamps: Timestamps, live?: LiveReadings) {
    this.#log = log;
    this.#timestamps = timestamps;
    this.#live = live;
  }

  /** Resolves once the values are synced to disk, with the stamp given, or now. Rejects as DurableLog.append does. */
  async record(values: Values, stampMs?: number): Promise<void> {
    const stamp = stampMs === undefined ? this.#timestamps.now() : { tsMs: stampMs, timeQuality: 'est' as const };
    await this.#log.append(encodeRecord(values, stamp));
    this.recorded++;
  }

  /** Takes values that nobody waits for: those of the machine's own sensors. */
  async recordOwn(values: Values): Promise<void> {
    if (this.#live === undefined) return this.record(values);
    this.#live.add(encodeRecord(values, this.#timestamps.now()).toString('utf8'));
    this.recorded++;
  }
}
