import type { Logger } from 'pino';
import { messageOf } from '../core/base/errors/index.ts';
import { type Clock, delay } from '../core/base/time/index.ts';
import type { Engine } from './engine/index.ts';
import type { StoreGroup } from './group/index.ts';

export interface ScrubberOptions {
  engine: Pick<Engine, 'damage' | 'stats'>;
  /** Undefined for a standalone store. */
  group: Pick<StoreGroup, 'heal'> | undefined;
  clock: Clock;
  log: Pick<Logger, 'info' | 'warn' | 'error'>;
}

/**
 * Each turn verifies `bytes` of chunks and then pauses. One turn a minute covers about 750 MB a day. In a store above 22 GB the pause is
 * shorter (up to 10 MB/s), so that a pass over all chunks takes a month.
 */
const TURN = { bytes: 512 * 1024, pauseMsMax: 60_000, pauseMsMin: 50 };
const PASS_MS_MAX = 30 * 86_400_000;
/**
 * The wait between repair attempts backs off from `min` to `max`. `whole` is the polling interval while the store has no damage; it equals
 * the rollup checker's interval, so that both timers wake the store's thread together.
 */
const HEAL_WAIT_MS = { whole: 5_000, min: 2_000, max: 30_000 };
/** The wait between repair attempts is at least this multiple of an attempt's duration, since one may compare the whole store. */
const HEAL_REST_FACTOR = 4;

/** Continuously reads all chunks to find damage before a query does, and heals it from replicas. */
export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #stopping = new AbortController();
  #logged = new Set<string>();

  constructor(options: ScrubberOptions) {
    this.#options = options;
  }

  start(): void {
    void this.#scrub();
    void this.#heal();
  }

  /** Work in flight ends when the engine closes, and is redone after a restart. */
  stop(): void {
    this.#stopping.abort();
  }

  async #scrub(): Promise<void> {
    const { engine, clock } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const pauseMs = (PASS_MS_MAX * TURN.bytes) / engine.stats().chunkBytes;
      await delay(clock, Math.max(TURN.pauseMsMin, Math.min(TURN.pauseMsMax, pauseMs)), signal);
      if (!signal.aborted) engine.damage.scrub(TURN.bytes);
    }
  }

  async #heal(): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#stopping;
    let waitMs = HEAL_WAIT_MS.min;
    while (!signal.aborted) {
      const startMs = clock.monotonicMs();
      const isWhole = await this.#healOnce().catch((error: unknown) => {
        if (!signal.aborted) log.warn({ reason: messageOf(error) }, 'healing the store failed; will retry');
      });
      const retryMs = Math.max(
        Math.min(HEAL_WAIT_MS.max, 2 * waitMs),
        HEAL_REST_FACTOR * (clock.monotonicMs() - startMs),
      );
      waitMs = isWhole ? HEAL_WAIT_MS.min : retryMs;
      await delay(clock, isWhole ? HEAL_WAIT_MS.whole : waitMs, signal, 'coarse');
    }
  }

  async #healOnce(): Promise<boolean> {
    const { engine, group, log } = this.#options;
    const losses = engine.damage.losses();
    for (const { text } of losses) if (!this.#logged.has(text)) log.error({ loss: text }, 'store is damaged');
    this.#logged = new Set(losses.map(({ text }) => text));
    for (const file of await engine.damage.repair()) log.warn({ file }, 'repaired a damaged file; nothing was lost');
    for (const loss of engine.damage.losses()) {
      if ((await group?.heal(loss)) !== true) continue;
      await loss.settle();
      log.info({ loss: loss.text }, 'restored damaged data from the other stores');
    }
    return engine.damage.losses().length === 0;
  }
}
