/*
 * Timestamps are 64-bit nanoseconds: too large for a double, and slow as BigInt. So time is split into eight-week eras, and a
 * timestamp is a double offset into its era, exact because eight weeks are under 2^53 ns (104 days). A column never spans two
 * eras.
 */
export const ERA_S = 4_838_400;
const NS_PER_S = 1_000_000_000;
export const ERA_NS = ERA_S * NS_PER_S;
const ERA_NS_BIG = BigInt(ERA_NS);

export interface EraTime {
  era: number;
  /** ns since the era's start, in [0, ERA_NS). */
  offsetNs: number;
}

export function toEraTime(timeNs: bigint): EraTime {
  let era = timeNs / ERA_NS_BIG;
  if (timeNs < era * ERA_NS_BIG) era--;
  return { era: Number(era), offsetNs: Number(timeNs - era * ERA_NS_BIG) };
}

export function eraStartNs(era: number): bigint {
  return BigInt(era) * ERA_NS_BIG;
}

export function toTimeNs(era: number, offsetNs: number): bigint {
  return eraStartNs(era) + BigInt(offsetNs);
}

/** The timestamp's offset in ns from the start of `era` (an eight-week period); -1 if it is earlier, ERA_NS if later. */
export function offsetIn(era: number, time: EraTime): number {
  if (time.era === era) return time.offsetNs;
  return time.era < era ? -1 : ERA_NS;
}

/** Chunk files are partitioned into months of four weeks, numbered from 1970. */
const MONTHS_PER_ERA = 2;
export const MONTH_NS = ERA_NS / MONTHS_PER_ERA;
export const monthOf = (era: number, offsetNs: number): number =>
  era * MONTHS_PER_ERA + Math.floor(offsetNs / MONTH_NS);
export const eraOfMonth = (month: number): number => Math.floor(month / MONTHS_PER_ERA);
export const monthStartNs = (month: number): bigint => BigInt(month) * BigInt(MONTH_NS);
