import type { Shape } from '../../series/index.ts';

/** Readings that wait at once; beyond, the oldest is decided on by what is known. */
const DOUBTFUL_MAX = 20_000;
/** Clocks of gateways differ, and a reading reaches one of them before the other. */
const SLACK_MS = 100;

/** By which another gateway may have counted a reading: it came at that time, or it came before this gateway was stopped. */
export type Doubt = { receivedMs: number } | 'recovered';

/** The part of a reading that statistics need, copied out of its batch. */
export interface HeldReading {
  shape: Shape;
  shard: number;
  tsMs: number;
  values: Float64Array;
}

interface Doubtful {
  reading: HeldReading;
  doubt: Doubt;
  /** By then others have told what they have counted, monotonic. */
  untilMs: number;
}

export interface DoubtfulOptions {
  /** How long others need at most to tell what they have counted. */
  waitMs: number;
  /** When the newest reading of a shard came that any other gateway has counted. */
  othersMs: (shard: number) => number;
  /** The same of this gateway, before it was stopped. */
  ownMs: (shard: number) => number;
  /** `receivedMs`: 0 for what came before this gateway was stopped. */
  count: (reading: HeldReading, receivedMs: number) => void;
}

/**
 * Readings that another gateway may have counted, or may yet count: those of a shard that has changed hands. Who has a shard counts what
 * comes for it, and says how far it is; what came later is the next owner's to count.
 */
export class DoubtfulReadings {
  readonly #options: DoubtfulOptions;
  #waiting: Doubtful[] = [];

  constructor(options: DoubtfulOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#waiting.length;
  }

  add(reading: HeldReading, doubt: Doubt, nowMs: number): void {
    this.#waiting.push({ reading, doubt, untilMs: nowMs + this.#options.waitMs });
    if (this.#waiting.length > DOUBTFUL_MAX) this.#decide(this.#waiting.splice(0, DOUBTFUL_MAX / 10));
  }

  /** Counts those that have waited long enough and that nobody else has counted. */
  settle(nowMs: number): void {
    const due = this.#waiting.findIndex(({ untilMs }) => untilMs > nowMs);
    this.#decide(this.#waiting.splice(0, due < 0 ? this.#waiting.length : due));
  }

  #decide(readings: readonly Doubtful[]): void {
    for (const { reading, doubt } of readings) {
      if (this.#isCounted(reading, doubt)) continue;
      this.#options.count(reading, doubt === 'recovered' ? 0 : doubt.receivedMs);
    }
  }

  #isCounted({ shard }: HeldReading, doubt: Doubt): boolean {
    const { othersMs, ownMs } = this.#options;
    // Who has counted any later than this gateway has taken over what it had not told.
    if (doubt === 'recovered') return othersMs(shard) > ownMs(shard) + SLACK_MS;
    return othersMs(shard) + SLACK_MS >= doubt.receivedMs;
  }
}
