/* Many inverters switch off at night. The site's position is not known, so its night is learned from what the inverter yields. */

export const NEAR_DAYS = 7;
/** An hour of the day is dark if, over the days around it, it yields less than this share of the best hour. */
const DARK_SHARE = 0.2;
/** The rise of a counter between evening and morning is negligible up to this share of the best hour, for each hour. */
const NEGLIGIBLE_SHARE = 0.01;

export type Hour = { amount: number; note: string };

/** Whether only the hours from sunset to sunrise have a note. The first NEAR_DAYS are not judged, and the last hour may be unfinished. */
export function isOnlyAtNight(hours: Hour[], fault: 'gap' | 'estimated'): boolean {
  if (hours.slice(-24).every(({ note }) => note.includes(fault))) return false;
  const share = fault === 'gap' ? DARK_SHARE : NEGLIGIBLE_SHARE;
  const usual = Array.from({ length: hours.length + 1 }, (_, at) => {
    let sum = 0;
    for (let day = -NEAR_DAYS; day <= NEAR_DAYS; day++) sum += hours[at + 24 * day]?.amount ?? 0;
    return sum;
  });
  const isDark = (at: number): boolean =>
    Number(usual[at]) < share * Math.max(...usual.slice(Math.max(0, at - 24), at));
  return hours.every(({ amount, note }, at) => {
    if (at < 24 * NEAR_DAYS || !note.includes(fault) || isDark(at)) return true;
    return (amount > 0 || at === hours.length - 1) && (isDark(at - 1) || isDark(at + 1));
  });
}
