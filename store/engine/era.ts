/*
 * Stamps are whole nanoseconds of 64 bits, which a double cannot hold and a BigInt holds slowly. So time is cut into eras
 * of eight weeks, and within an era a stamp is a double: ns since the era's start, exact, since eight weeks are fewer
 * than 2^53 ns (104 days). A column of stamps never spans two eras.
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

/** Where a stamp lies as seen from an era: below 0 or from ERA_NS on when it is outside. */
export function offsetIn(era: number, time: EraTime): number {
  if (time.era === era) return time.offsetNs;
  return time.era < era ? -1 : ERA_NS;
}
