const UNIT_MS: Record<string, number> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};
const PART = /(\d+(?:\.\d+)?)\s*(ms|min|[smhdw])\s*/g;

/** Parses `30s`, `5 min` or `1h30m`; only 0 may omit the unit. The error names `field`. */
export function durationMsOf(field: string, input: string): number {
  const text = input.trim();
  if (text === '0') return 0;
  if (text === '' || text.replace(PART, '') !== '')
    throw new Error(`${field} must be a duration such as 30s, 5m or 2h.`);
  return Math.round(
    [...text.matchAll(PART)].reduce((sum, [, amount, unit]) => sum + Number(amount) * UNIT_MS[unit!]!, 0),
  );
}
