import { LatticeError } from '../errors/index.ts';

/*
 * A hybrid logical clock: Kulkarni, Demirbas, Madappa, Avva, Leone, "Logical Physical Clocks" (OPODIS 2014), figure 5.
 *
 * A timestamp has a physical part l, the highest wall time seen in whole ms, and a counter c. It is stored as one number, h = l +
 * c / 1024, which a float64 holds exactly until the year 2248; plain ms are therefore valid timestamps too. With the wall time pt
 * in whole ms, the paper's rules become
 *
 *   send or local event:   h = max(h + 1/1024, pt)
 *   receive of m:          h = max(h + 1/1024, m + 1/1024, pt)
 *
 * A full counter carries into l, which preserves order. A timestamp too far ahead of local wall time is rejected, so that one
 * wrong clock cannot advance all others.
 */

export interface HlcOptions {
  /** How far a remote timestamp may be ahead of local wall time, in addition to that time's uncertainty. */
  aheadMsMax: number;
}

/** Counter values per millisecond. */
export const HLC_COUNTS = 1_024;
const TICK_MS = 1 / HLC_COUNTS;
/** 48 bits of ms and 16 of counter, big-endian, so that byte order matches timestamp order. */
export const HLC_BYTES = 8;
const PHYSICAL_BYTES = 6;
/** Wall time is capped here, some weeks before a float64 runs out of bits for the counter. */
const PHYSICAL_MS_MAX = 2 ** 43 - 2 ** 32;
export const HLC_AHEAD_MS_MAX = 60_000;

/** Callers pass in the wall time, in Unix ms; it may jump. */
export class Hlc {
  readonly #aheadMsMax: number;
  #lastMs = 0;
  #refused = 0;

  constructor({ aheadMsMax }: HlcOptions) {
    this.#aheadMsMax = aheadMsMax;
  }

  /** 0 before the first event. */
  get lastMs(): number {
    return this.#lastMs;
  }

  get refused(): number {
    return this.#refused;
  }

  /** Timestamps a local event or a send. */
  now(physicalMs: number): number {
    this.#lastMs = Math.max(this.#lastMs + TICK_MS, wholeMs(physicalMs));
    return this.#lastMs;
  }

  /** Timestamps a receive, above the remote timestamp. Throws HLC_STAMP_FUTURE, changing nothing, if that is too far ahead. */
  receive(remoteMs: number, physicalMs: number, uncertaintyMs = 0): number {
    if (this.isTooFarAhead(remoteMs, physicalMs, uncertaintyMs)) {
      this.#refused += 1;
      const aheadMs = Math.round(remoteMs - physicalMs);
      throw new LatticeError('HLC_STAMP_FUTURE', `A timestamp is ${aheadMs} ms ahead of the local clock.`);
    }
    this.#lastMs = Math.max(this.#lastMs + TICK_MS, inTicks(remoteMs) + TICK_MS, wholeMs(physicalMs));
    return this.#lastMs;
  }

  /** Whether receive() would throw. True for NaN. */
  isTooFarAhead(remoteMs: number, physicalMs: number, uncertaintyMs = 0): boolean {
    return !(remoteMs - physicalMs <= this.#aheadMsMax + uncertaintyMs);
  }

  /** l - pt: how far the clock is ahead of wall time, or 0. */
  driftMs(physicalMs: number): number {
    return Math.max(0, Math.floor(this.#lastMs) - wholeMs(physicalMs));
  }

  /** Continues above a timestamp saved before a restart, without checking it. */
  restore(stampMs: number): void {
    this.#lastMs = Math.max(this.#lastMs, inTicks(stampMs));
  }

  /**
   * Resets to wall time, below timestamps already issued. Use after a wall clock correction; otherwise the error would persist
   * until real time caught up.
   */
  putBack(physicalMs: number): void {
    this.#lastMs = wholeMs(physicalMs);
  }
}

export function encodeHlc(stampMs: number): Buffer {
  const bytes = Buffer.allocUnsafe(HLC_BYTES);
  const ms = Math.floor(stampMs);
  bytes.writeUIntBE(ms, 0, PHYSICAL_BYTES);
  bytes.writeUInt16BE((stampMs - ms) * HLC_COUNTS, PHYSICAL_BYTES);
  return bytes;
}

/** Accepts any 8 bytes; an oversized counter carries into the ms. */
export function decodeHlc(bytes: Buffer): number {
  return bytes.readUIntBE(0, PHYSICAL_BYTES) + bytes.readUInt16BE(PHYSICAL_BYTES) / HLC_COUNTS;
}

/** Rounds up, so that the result is never below the given timestamp. */
function inTicks(stampMs: number): number {
  return Math.ceil(stampMs * HLC_COUNTS) / HLC_COUNTS;
}

function wholeMs(physicalMs: number): number {
  return Math.floor(Math.min(Math.max(physicalMs, 0), PHYSICAL_MS_MAX));
}
