import { SHARD_COUNT } from '../../../../core/protocol/index.ts';
import type { DedupIndex } from '../../accounting/index.ts';
import { encodeWatermark } from './content.ts';
import type { Watermarks } from './watermarks.ts';

/** Of one round; what does not fit goes in the next, so the rate is bounded and only the delay grows with the devices. */
const ROUND_BYTES_MAX = 128 * 1024;
/** Time tells of readings without a number, and moves on behind what was settled. */
const AGAIN_MS = 2_000;
/** Of what the owner refused or had already nothing is settled, and a stand-by keeps it until time tells, with all that came behind it. */
const TIME_MS = 30_000;

interface Published {
  version: number;
  /** When the version was new. */
  changedMs: number;
  settledMs: number;
}

export interface PublisherOptions {
  dedupIndex: Pick<DedupIndex, 'fates' | 'version' | 'devicesIn'>;
  watermarks: Pick<Watermarks, 'publish'>;
  /** Whether another gateway has to do with the shard. */
  isWanted: (shard: number) => boolean;
}

/** Publishes how far this gateway is with each shard, now and then: every shard of which something was settled since. */
export class WatermarkPublisher {
  readonly #options: PublisherOptions;
  readonly #published = new Map<number, Published>();
  #next = 0;
  /** Watermarks that were too large to be told. */
  tooLarge = 0;

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  /** To be called a few times a second. `settledMs`: up to when all that came is stored. */
  round(settledMs: number, nowMs: number): void {
    let bytes = 0;
    for (let looked = 0; looked < SHARD_COUNT && bytes < ROUND_BYTES_MAX; looked++) {
      const shard = this.#next;
      this.#next = (shard + 1) % SHARD_COUNT;
      bytes += this.#publish(shard, settledMs, nowMs);
    }
  }

  /** Bytes that it took. */
  #publish(shard: number, settledMs: number, nowMs: number): number {
    const { dedupIndex, watermarks, isWanted } = this.#options;
    if (!isWanted(shard)) return 0;
    const version = dedupIndex.version(shard);
    const before = this.#published.get(shard);
    const isNew = before?.version !== version;
    if (before === undefined && version === 0 && dedupIndex.devicesIn(shard) === 0) {
      // There is nothing to tell but the time, and that later.
      this.#published.set(shard, { version, changedMs: Number.NEGATIVE_INFINITY, settledMs });
      return 0;
    }
    const isTimeOpen = before !== undefined && before.settledMs < before.changedMs + AGAIN_MS;
    const isTimeDue = before !== undefined && settledMs >= before.settledMs + TIME_MS;
    if (!isNew && !isTimeDue && !(isTimeOpen && settledMs >= before.changedMs + AGAIN_MS)) return 0;
    const bytes = encodeWatermark({ settledMs, devices: dedupIndex.fates(shard) });
    this.#published.set(shard, { version, changedMs: isNew ? nowMs : before.changedMs, settledMs });
    if (bytes === undefined) {
      this.tooLarge++;
      return 0;
    }
    watermarks.publish(shard, bytes);
    return bytes.length;
  }
}
