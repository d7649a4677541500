/*
 * NTP's fixed-point formats (RFC 5905, section 6). A timestamp has 32 bits of seconds since 1900 and 32 bits of fraction; 0 means
 * unknown. The short format has 16 bits of seconds and 16 of fraction.
 *
 * The seconds wrap in February 2036. Following RFC 4330, section 3, a timestamp with its top bit set is in the 1900 era and any
 * other in the 2036 era, so 1968 to 2104 decode correctly without knowing the current time.
 */

/** Seconds from 1900-01-01 to 1970-01-01. */
const UNIX_EPOCH_S = 2_208_988_800;
const ERA_S = 2 ** 32;
const FRACTIONS_PER_MS = 2 ** 32 / 1_000;
const SHORTS_PER_MS = 2 ** 16 / 1_000;
const SHORT_MAX = 2 ** 32 - 1;

export const NO_STAMP = 0n;

/**
 * Converts Unix ms (1968 to 2104) to an NTP timestamp. Current times, which a double resolves to 0.24 µs, round-trip exactly
 * through stampToMs. The instant that would encode as NO_STAMP is moved 2^-32 s later.
 */
export function stampOfMs(ms: number): bigint {
  const unixS = Math.floor(ms / 1_000);
  const fraction = Math.round((ms - unixS * 1_000) * FRACTIONS_PER_MS);
  const stamp = BigInt.asUintN(64, (BigInt(unixS + UNIX_EPOCH_S) << 32n) + BigInt(fraction));
  return stamp === NO_STAMP ? 1n : stamp;
}

/** Converts an NTP timestamp to Unix ms (1968 to 2104). The caller must check for NO_STAMP. */
export function stampToMs(stamp: bigint): number {
  const seconds = Number(stamp >> 32n);
  const unixS = (seconds >= ERA_S / 2 ? seconds : seconds + ERA_S) - UNIX_EPOCH_S;
  return unixS * 1_000 + Number(stamp & 0xffff_ffffn) / FRACTIONS_PER_MS;
}

/** Converts ms to the short format, clamped to 0 to 65,536 s. Rounds up, because these values are error bounds. */
export function shortOfMs(ms: number): number {
  // Subtract an epsilon, so that floating-point error does not round a decoded value up when it is encoded again.
  return Math.min(SHORT_MAX, Math.max(0, Math.ceil(ms * SHORTS_PER_MS - 1e-6)));
}

export function shortToMs(short: number): number {
  return short / SHORTS_PER_MS;
}
