import type { Clock } from './clock.ts';
import { HLC_AHEAD_MS_MAX, Hlc } from './hlc.ts';

export interface HlcClockOptions {
  clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** See HlcOptions. Default: a minute. */
  aheadMsMax?: number;
  /** The wall time's error bound; Infinity accepts every timestamp. Default: 0. */
  uncertaintyMs?: (() => number) | undefined;
}

export interface HlcRefusal {
  peer: string;
  /** How far the timestamp is ahead of local wall time. */
  aheadMs: number;
}

/** The clock was reset from fromMs, too far ahead of wall time, to toMs. Timestamps above aboveMs are invalid. */
export interface HlcPutBack {
  fromMs: number;
  toMs: number;
  aboveMs: number;
}

/** Rejected timestamps are counted for this many peers; any others are counted together under OTHERS. */
const PEERS_MAX = 256;
const OTHERS = 'others';
const REPORT_INTERVAL_MS = 60_000;
/**
 * How far the HLC may exceed its maximum lead over wall time before it is reset. Peers can push it to that maximum, and local
 * events slightly beyond.
 */
const RESET_MARGIN_MS = 1_000;

/**
 * A node's hybrid logical clock (hlc.ts), driven by its wall clock.
 *
 * Remote timestamps are limited, so the HLC can be far ahead only if the wall clock was set back. It then resets to wall time and
 * notifies listeners that hold earlier timestamps.
 */
export class HlcClock {
  readonly #clock: HlcClockOptions['clock'];
  readonly #hlc: Hlc;
  readonly #aheadMsMax: number;
  readonly #uncertaintyMs: () => number;
  readonly #refused = new Map<string, number>();
  readonly #reportedAtMs = new Map<string, number>();
  readonly #putBackCallbacks = new Set<(putBack: HlcPutBack) => void>();
  /** Called for a rejected timestamp, at most once a minute per peer. */
  onRefused: (refusal: HlcRefusal) => void = () => {};

  constructor({ clock, aheadMsMax = HLC_AHEAD_MS_MAX, uncertaintyMs = () => 0 }: HlcClockOptions) {
    this.#clock = clock;
    this.#aheadMsMax = aheadMsMax;
    this.#hlc = new Hlc({ aheadMsMax });
    this.#uncertaintyMs = uncertaintyMs;
  }

  get driftMs(): number {
    return this.#hlc.driftMs(this.#clock.wallMs());
  }

  /** The highest timestamp accepted now. */
  get believedMsMax(): number {
    return this.#clock.wallMs() + this.#aheadMsMax + this.#uncertaintyMs();
  }

  /** Rejected timestamps by peer, since startup. */
  get refused(): ReadonlyMap<string, number> {
    return this.#refused;
  }

  /** Calls back after a reset, before the next timestamp is issued. */
  onPutBack(callback: (putBack: HlcPutBack) => void): () => void {
    this.#putBackCallbacks.add(callback);
    return () => this.#putBackCallbacks.delete(callback);
  }

  /** Returns a timestamp greater than all earlier ones, except across a reset. */
  now(): number {
    const wallMs = this.#clock.wallMs();
    const fromMs = this.#hlc.lastMs;
    const aboveMs = wallMs + this.#aheadMsMax + this.#uncertaintyMs();
    if (fromMs > aboveMs + RESET_MARGIN_MS) {
      this.#hlc.putBack(wallMs);
      const putBack = { fromMs, toMs: this.#hlc.lastMs, aboveMs };
      for (const callback of this.#putBackCallbacks) callback(putBack);
    }
    return this.#hlc.now(wallMs);
  }

  /** Merges a peer's timestamp. If it is too far ahead (HLC_STAMP_FUTURE), only counts it and returns false. */
  receive(stampMs: number, peer: string): boolean {
    const wallMs = this.#clock.wallMs();
    const uncertaintyMs = this.#uncertaintyMs();
    // Check first rather than catch: a wrong clock may timestamp 100,000 messages a second.
    if (this.#hlc.isTooFarAhead(stampMs, wallMs, uncertaintyMs)) {
      this.#refuse(peer, stampMs - wallMs);
      return false;
    }
    this.#hlc.receive(stampMs, wallMs, uncertaintyMs);
    return true;
  }

  /** Continues above a timestamp saved before a restart. If it is too far ahead, the next now() resets the clock. */
  restore(stampMs: number): void {
    this.#hlc.restore(stampMs);
  }

  #refuse(peer: string, aheadMs: number): void {
    const name = this.#refused.has(peer) || this.#refused.size < PEERS_MAX ? peer : OTHERS;
    this.#refused.set(name, (this.#refused.get(name) ?? 0) + 1);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#reportedAtMs.get(name) ?? Number.NEGATIVE_INFINITY) < REPORT_INTERVAL_MS) return;
    this.#reportedAtMs.set(name, nowMs);
    this.onRefused({ peer, aheadMs: Math.round(aheadMs) });
  }
}
