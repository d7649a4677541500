import { localTime } from '../text-formats.ts';

/* Months are written as 2026-11. This file also runs in the browser, so it must not use Node.js APIs. */

export const monthAt = (timeMs: number, timeZone: string): string => localTime(timeMs, timeZone).slice(0, 7);
export const minuteAt = (timeMs: number, timeZone: string): string => localTime(timeMs, timeZone).slice(0, 16);

export function addMonths(month: string, count: number): string {
  const index = 12 * Number(month.slice(0, 4)) + Number(month.slice(5)) - 1 + count;
  return `${Math.floor(index / 12)}-${String((index % 12) + 1).padStart(2, '0')}`;
}

/** Such as "November 2026". */
export function monthName(month: string): string {
  const in1970Ms = (Number(month.slice(5)) - 0.5) * 30 * 86_400_000;
  return `${new Intl.DateTimeFormat('en', { month: 'long' }).format(in1970Ms)} ${month.slice(0, 4)}`;
}
