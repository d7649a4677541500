import { getOrCreate } from '../../../core/base/structures/get-or-create.ts';

/* Stands in for core/base/time/zones.ts in the console's bundle, because not every browser has Temporal. */

const formats = new Map<string, Intl.DateTimeFormat>();

export function utcOffsetMs(timeZone: string, utcMs: number): number {
  const style = { timeZone, dateStyle: 'short', timeStyle: 'medium' } as const;
  // Swedish writes 2026-03-29 14:30:00.
  const local = getOrCreate(formats, timeZone, () => new Intl.DateTimeFormat('sv', style)).format(utcMs);
  return Date.parse(`${local.replace(' ', 'T')}Z`) - Math.floor(utcMs / 1_000) * 1_000;
}
