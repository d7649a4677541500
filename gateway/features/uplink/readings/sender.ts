import { DEVICES_MAX } from '../../../../core/base/process/index.ts';
import { BATCH_LIMITS } from '../../../../core/hub/points.ts';
import { ReadingsEncoder } from '../../../../core/hub/readings.ts';
import type { Point, StampedReading } from '../../../../core/protocol/index.ts';
import type { Outgoing } from '../source.ts';
import type { Backlog, Run } from './backlog.ts';

/** The most readings encoded at once for a request to the hub. More would block the event loop for too long. */
const READINGS_MAX = 4_000;
const BYTES_PER_READING_MIN = 4;

/**
 * Builds the two parts (sections) of a request that carry readings to the hub. Normally `live` carries all unsent readings. If they do not
 * fit, `live` carries a copy of each sensor's newest reading, and `backlog` works through all of them, oldest first.
 */
export class ReadingsSender {
  /** Whether the backlog section has work. */
  isBehind = false;
  readonly #backlog: Backlog;
  readonly #pointOf: (reading: StampedReading) => Point | undefined;
  readonly #wake: () => void;
  readonly #encoders = { live: new ReadingsEncoder(), backlog: new ReadingsEncoder() };
  readonly #newest = new Map<string, StampedReading>();
  /**
   * Asks the hub to flush to disk before it responds. Set after a write seems lost: only the hub node that took a write can confirm it
   * later, so behind a proxy that picks another node for each request, no write would ever be confirmed.
   */
  #mustFlush = false;

  /** `pointOf` returns undefined for a deleted reading. */
  constructor(backlog: Backlog, pointOf: (reading: StampedReading) => Point | undefined, wake: () => void) {
    this.#backlog = backlog;
    this.#pointOf = pointOf;
    this.#wake = wake;
  }

  readonly noteReading = (reading: StampedReading): void => {
    const key = keyOf(reading);
    const known = this.#newest.get(key);
    if (known ? known.tsMs <= reading.tsMs : this.#newest.size < DEVICES_MAX) this.#newest.set(key, reading);
  };

  async live(bytesMax: number): Promise<Outgoing | undefined> {
    const { live: encoder } = this.#encoders;
    const { backlog: waiting } = this.#backlog.counts();
    const newest = [...this.#newest.values()];
    const entries = waiting <= countFor(bytesMax) ? await this.#backlog.peek(waiting) : undefined;
    const all = this.#fit(encoder, entries ?? [], bytesMax);
    this.isBehind = all.items.length !== entries?.length;
    if (!this.isBehind) {
      // Send even without new readings while earlier ones (`runs`) are unconfirmed: the response shows whether the hub has them on disk.
      if (this.#backlog.progress.runs.length === 0) return undefined;
      return this.#outgoing(encoder, all.body, this.#backlog.take(all.items, isSent), newest);
    }
    if (newest.length === 0) return undefined;
    // The live section takes only half of the request, so that the backlog always advances.
    const { body, items } = this.#fit(
      encoder,
      newest.map((reading) => ({ reading })),
      bytesMax / 2,
    );
    return this.#outgoing(encoder, body, [], newest.slice(0, items.length));
  }

  async backlog(bytesMax: number): Promise<Outgoing | undefined> {
    const entries = this.isBehind ? await this.#backlog.peek(countFor(bytesMax)) : [];
    if (entries.length === 0) return undefined;
    const { body, items } = this.#fit(this.#encoders.backlog, entries, bytesMax);
    return { ...this.#outgoing(this.#encoders.backlog, body, this.#backlog.take(items, isSent), []), hasMore: true };
  }

  /** Encodes as many of the first readings as fit, and at least one. */
  #fit<T extends { reading: StampedReading }>(encoder: ReadingsEncoder, all: readonly T[], bytesMax: number) {
    const items = all.slice(0, countFor(bytesMax)).map((item) => ({ ...item, point: this.#pointOf(item.reading) }));
    for (;;) {
      const points = items.flatMap(({ point }) => point ?? []);
      const values = points.reduce((sum, { fields }) => sum + Object.keys(fields).length, 0);
      const body = encoder.encode(points, this.#mustFlush && points.length > 0);
      const excess = Math.max(body.length / bytesMax, values / BATCH_LIMITS.valuesMax);
      if (excess <= 1 || items.length <= 1) return { body, items };
      items.length = Math.max(1, Math.floor((0.9 * items.length) / excess));
    }
  }

  #outgoing(encoder: ReadingsEncoder, body: Uint8Array, runs: Run[], newest: StampedReading[]): Outgoing {
    return {
      body,
      onFailure: () => this.#backlog.settle(runs, undefined),
      onAck: (ack) => {
        let receipt: ReturnType<ReadingsEncoder['acknowledge']>;
        try {
          receipt = encoder.acknowledge(ack);
        } finally {
          const isLost = this.#backlog.settle(runs, receipt);
          if (isLost || (receipt && runs.length > 0)) this.#mustFlush = isLost;
        }
        if (receipt === undefined) return this.#wake();
        for (const reading of newest) {
          const [key, known] = [keyOf(reading), this.#newest.get(keyOf(reading))];
          // If the sensor has reported again meanwhile, it moves to the end of the queue, so that every sensor gets its turn.
          this.#newest.delete(key);
          if (known !== undefined && known !== reading) this.#newest.set(key, known);
        }
      },
    };
  }
}

const isSent = ({ point }: { point: Point | undefined }): boolean => point !== undefined;
const keyOf = ({ site, device, metrics }: StampedReading): string => `${site}/${device}/${Object.keys(metrics)}`;
const countFor = (bytesMax: number): number => Math.min(READINGS_MAX, Math.ceil(bytesMax / BYTES_PER_READING_MIN));
