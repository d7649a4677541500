import { DAY_MS, HOUR_MS, MINUTE_MS } from './units.ts';

/** A month has no fixed length, so it is no unit. A lone capital M is refused, since it could mean months. */
const UNITS_MS: [RegExp, number][] = [
  [/^(ms|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  [/^m$/, MINUTE_MS],
  [/^min(ute)?s?$/i, MINUTE_MS],
  [/^(h|hrs?|hours?)$/i, HOUR_MS],
  [/^(d|days?)$/i, DAY_MS],
  [/^(w|weeks?)$/i, 7 * DAY_MS],
];
const YEAR = /^(y|years?)$/i;
/** `1,500` is not matched, since its comma may separate thousands or decimals. */
const PART = /(?![1-9]\d{0,2},\d{3}(?!\d))(\d+(?:[.,]\d+)?|[.,]\d+)\s*([a-z]+)(?:,? and |, |\s*)/giy;

/**
 * The whole milliseconds of a duration that a person wrote, such as `30s`, `2y`, `10 minutes`, `1,5 h` or `1h30m`. Only 0 may omit the
 * unit. NaN for other text. This also runs in the browser.
 */
export function parseDuration(input: string, daysPerYear = 365): number {
  const text = input.trim();
  if (text === '0') return 0;
  let [ms, length] = [0, 0];
  for (const [part, amount = '', unit = ''] of text.matchAll(PART)) {
    const unitMs = YEAR.test(unit) ? daysPerYear * DAY_MS : UNITS_MS.find(([names]) => names.test(unit))?.[1];
    ms += Number(amount.replace(',', '.')) * (unitMs ?? Number.NaN);
    length += part.length;
  }
  return length > 0 && length === text.length && Number.isFinite(ms) ? Math.round(ms) : Number.NaN;
}
