import type { FastifyBaseLogger } from 'fastify';
import { messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay, newest, repeat, type Timer } from '../../core/base/time/index.ts';
import type { Engine, Measurement, Rollup } from '../engine/index.ts';
import { compareRollups } from './compare.ts';

const INTERVAL_MS = 5_000;
/** A pass visits every series, so larger stores are checked less often: the wait between passes is INTERVAL_MS per this many series. */
const SERIES_PER_INTERVAL = 2_500;
const PIECE_BUCKETS = 60;
/** The checker alternates working and sleeping for this long, so as not to delay requests. */
const TURN_MS = 5;

export interface RollupCheckerOptions {
  engine: Pick<Engine, 'databases'>;
  seriesCount?: () => number;
  clock: Clock;
  log: FastifyBaseLogger;
}

/**
 * Verifies written rollups against the raw readings, newest first. Queries use only verified rollups, so foreign or incomplete
 * ones do no harm.
 */
export class RollupChecker {
  readonly #options: RollupCheckerOptions;
  readonly #stopped = new AbortController();
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();
  #turnEndMs = 0;

  constructor(options: RollupCheckerOptions) {
    this.#options = options;
  }

  start(): void {
    let ticks = 0;
    this.#timer ??= repeat(this.#options.clock, INTERVAL_MS, () => {
      if (++ticks * SERIES_PER_INTERVAL < (this.#options.seriesCount?.() ?? 0)) return;
      [ticks, this.#running] = [0, this.run()];
      return this.#running;
    });
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#stopped.abort();
    await this.#running;
  }

  /** Resolves when nothing is pending. Never rejects. */
  async run(): Promise<void> {
    this.#turnEndMs = this.#options.clock.monotonicMs() + TURN_MS;
    for (const database of this.#options.engine.databases()) {
      for (const source of database.defaultPolicy?.measurements() ?? []) await this.#check(source);
    }
  }

  /**
   * Checks hourly rollups before minute rollups. Otherwise, after an import, the many minute rollups would delay the hourly ones, which
   * queries over long time ranges need.
   */
  async #check(source: Measurement): Promise<void> {
    const always = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY] as [number, number];
    const failed = new Set<Rollup['level']>();
    while (!this.#stopped.signal.aborted) {
      const rollup = source.rollups().find((each) => !failed.has(each.level) && each.pending().length > 0);
      const piece = rollup && newest(rollup.pending(), always, PIECE_BUCKETS * rollup.bucketMs);
      if (rollup === undefined || piece === undefined) return;
      rollup.beginCheck(piece);
      try {
        rollup.endCheck(await compareRollups(source, rollup, piece, () => this.#yieldTurn()));
      } catch (error) {
        rollup.abandonCheck();
        const what = { measurement: source.name, level: rollup.level, reason: messageOf(error) };
        if (!this.#stopped.signal.aborted)
          this.#options.log.warn(what, 'failed to verify rollups against raw readings');
        failed.add(rollup.level);
      }
    }
  }

  async #yieldTurn(): Promise<void> {
    const { clock } = this.#options;
    if (clock.monotonicMs() < this.#turnEndMs) return;
    await delay(clock, TURN_MS, this.#stopped.signal);
    this.#stopped.signal.throwIfAborted();
    this.#turnEndMs = clock.monotonicMs() + TURN_MS;
  }
}
