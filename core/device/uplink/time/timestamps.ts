import type { Clock } from '../../../base/time/index.ts';
import { READING_LIMITS } from '../../../protocol/index.ts';
import type { FollowedClock } from '../../clock-sync/mesh-clock/index.ts';
import { givenOf, type Moment, meshStampOf, momentOf, restamped, type Stamp, withProvisionalTime } from './record.ts';
import { momentIn, type OsBoot, SYNC_UNCERTAINTY_MS_MAX, withLine } from './time-lines.ts';

export interface TimestampsOptions {
  clock: Clock;
  /** Undefined if time sync is off and the system clock is used as is. */
  mesh: FollowedClock | undefined;
  /** The machine's current boot id. */
  osBoot: string;
  osBoots: OsBoot[];
  lastStampMs: number | undefined;
}

/**
 * Timestamps that step back by less than this, as between two runs, are clamped to keep readings in order. A larger step means
 * that mesh time was set, and is accepted.
 */
const ORDER_MS_MAX = 1_000;
/** A system clock that is this close to mesh time counts as right. */
const CLOCK_ERROR_MS_MAX = 5_000;
/** A timestamp supplied with a reading is assumed to come from the system clock if it is this close to that clock's time. */
const RECENT_MS = 120_000;

/**
 * Timestamps readings with mesh time. Until that is known, readings are stored with boot id and monotonic time, and publishing
 * waits for sync or `stopWaiting`.
 */
export class Timestamps {
  readonly #options: TimestampsOptions;
  #osBoots: OsBoot[];
  #isWaiting = true;
  /** Lower bounds for the next recorded and the next published mesh timestamp. */
  #recordedMs: number;
  #publishedMs: number;
  #changed = Promise.withResolvers<void>();

  constructor(options: TimestampsOptions) {
    this.#options = options;
    this.#osBoots = options.osBoots;
    this.#recordedMs = options.lastStampMs ?? Number.NEGATIVE_INFINITY;
    this.#publishedMs = this.#recordedMs;
  }

  now(): Stamp {
    const { clock, mesh, osBoot } = this.#options;
    if (mesh?.isSynchronised) {
      const { ms, uncertaintyMs } = mesh.now();
      this.#recordedMs = inOrder(Math.round(ms), this.#recordedMs);
      const timeQuality = uncertaintyMs <= SYNC_UNCERTAINTY_MS_MAX ? 'sync' : 'est';
      return { tsMs: this.#recordedMs, timeQuality };
    }
    const stamp = byWall(clock.wallMs());
    const moment: Moment = { osBoot, monotonicMs: clock.monotonicMs() };
    return mesh === undefined ? stamp : { ...stamp, moment };
  }

  /**
   * Stamps a reading whose producer supplied its time. If that time came from a wrong system clock, it is corrected once mesh time is
   * known; see `corrected`.
   */
  given(tsMs: number): Stamp {
    const { clock, mesh, osBoot } = this.#options;
    const wallMs = Math.max(0, Math.round(clock.wallMs()));
    if (mesh?.isSynchronised) return { tsMs: corrected(tsMs, wallMs, mesh.wallMs()), timeQuality: 'est' };
    const moment: Moment = { osBoot, monotonicMs: clock.monotonicMs() };
    return { tsMs: Math.round(tsMs), timeQuality: 'est', ...(mesh && { moment, wallMs }) };
  }

  /** The best known time; undefined if the clock is unset. */
  nowMs(): number | undefined {
    const { clock, mesh } = this.#options;
    if (mesh?.isSynchronised) return mesh.wallMs();
    const wallMs = clock.wallMs();
    return wallMs < READING_LIMITS.pastWallMs ? undefined : wallMs;
  }

  /** The upper limit for validating external timestamps; unlimited while the clock is unset. */
  latestMs(): number {
    return this.nowMs() ?? Number.MAX_SAFE_INTEGER;
  }

  /** The boot history plus this run's first sync. Persist it, then call `adopt`. */
  withFirstLine({ slewed }: FollowedClock): OsBoot[] {
    const { target, quality } = slewed;
    const { uncertaintyMs, growthPpm } = quality;
    return withLine(this.#osBoots, { ...target, uncertaintyMs, growthPpm });
  }

  adopt(osBoots: OsBoot[]): void {
    this.#osBoots = osBoots;
    this.#wake();
  }

  /** Stops waiting for sync, so that pending readings are published with the best estimate. */
  stopWaiting(): void {
    this.#isWaiting = false;
    this.#wake();
  }

  async changed(signal: AbortSignal): Promise<void> {
    const aborted = Promise.withResolvers<void>();
    const onAbort = (): void => aborted.resolve();
    if (signal.aborted) return;
    signal.addEventListener('abort', onAbort, { once: true });
    await Promise.race([this.#changed.promise, aborted.promise]);
    signal.removeEventListener('abort', onAbort);
  }

  /** Lets published timestamps go backwards again, for when publishing jumps back in the log. */
  resetOrder(): void {
    this.#publishedMs = Number.NEGATIVE_INFINITY;
  }

  /** The record with its final timestamp; undefined while it must wait for sync. */
  published(record: string): string | undefined {
    const moment = momentOf(record);
    if (moment === undefined) {
      this.#publishedMs = Math.max(this.#publishedMs, meshStampOf(record) ?? Number.NEGATIVE_INFINITY);
      return record;
    }
    const found = momentIn(this.#osBoots, moment.osBoot, moment.monotonicMs, !this.#isWaiting);
    if (found === undefined) return this.#canBeFound(moment) ? undefined : withProvisionalTime(record);
    const given = givenOf(record);
    if (given !== undefined) return restamped(record, corrected(given.tsMs, given.wallMs, found.ms), 'est');
    this.#publishedMs = inOrder(Math.round(found.ms), this.#publishedMs);
    return restamped(record, this.#publishedMs, found.isSynchronised ? 'sync' : 'est');
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers<void>();
  }

  #canBeFound({ osBoot }: Moment): boolean {
    const isKnown = this.#osBoots.some(({ id }) => id === osBoot);
    return this.#isWaiting && isKnown && this.#options.mesh !== undefined;
  }
}

/**
 * Corrects `tsMs`, a timestamp supplied with a reading, by the offset between the system clock (`wallMs`) and synchronized time (`meshMs`).
 * It does so only if `tsMs` seems to come from a wrong system clock: it is close to `wallMs`, or that clock is fast and `tsMs` is too far
 * in the future to be accepted. Other timestamps may come from a better clock, and are kept.
 */
function corrected(tsMs: number, wallMs: number, meshMs: number): number {
  const isRecent = Math.abs(tsMs - wallMs) < Math.min(RECENT_MS, Math.abs(tsMs - meshMs));
  const isFuture = tsMs > meshMs + READING_LIMITS.futureMsMax && wallMs > meshMs;
  const isClockWrong = Math.abs(wallMs - meshMs) > CLOCK_ERROR_MS_MAX;
  return isFuture || (isRecent && isClockWrong) ? Math.round(tsMs + meshMs - wallMs) : tsMs;
}

function inOrder(stampMs: number, lastMs: number): number {
  return stampMs < lastMs && lastMs - stampMs <= ORDER_MS_MAX ? lastMs : stampMs;
}

/** Timestamps by the system clock. An implausibly early time gives no timestamp: a machine without an RTC starts in 1970. */
function byWall(wallMs: number): Stamp {
  if (wallMs < READING_LIMITS.pastWallMs) return { tsMs: undefined, timeQuality: 'none' };
  // The time quality is only `est` (estimated), since the system clock may not be synchronized.
  return { tsMs: Math.round(wallMs), timeQuality: 'est' };
}
