import { seededRandom } from '../../../../core/base/random/index.ts';
import { DAY_MS, HOUR_MS, type Reading, START_MS } from './site.ts';

export const KINDS = ['total', 'daily', 'net', 'amount'] as const;
const GLITCHES = ['stuck', 'zero', 'thousandfold', 'tenth', 'higher', 'lower', 'garbage'] as const;

/** Simulates a meter. `truth` is its real consumption per day, and `readings` is what it reports, with glitches, gaps and resets. */
export function meterOf(kind: (typeof KINDS)[number], seed: number, days: number) {
  const random = seededRandom(seed);
  const int = (max: number): number => Math.floor(random.next() * max);
  const stepMs = HOUR_MS / [1, 2, 4][int(3)]!;
  const perDay = DAY_MS / stepMs;
  const unit = [1, 100, 1_000][int(3)]!;
  const load = (['steady', 'thermostat', 'solar'] as const)[int(3)]!;
  const faults = Array.from({ length: Math.floor(days / 6) }, (_, part) => ({
    type: kind === 'amount' ? 'sleep' : [...GLITCHES, 'sleep', 'reset'][int(9)]!,
    from: (1 + 6 * part) * perDay + int(4 * perDay),
    length: 1 + int([3, 12, kind === 'daily' ? 12 : 1.5 * perDay][int(3)]!),
  }));
  const truth = Array.from({ length: days }, () => 0);
  const readings: Reading[] = [];
  let [total, isOn, stuck] = [kind === 'daily' ? 0 : 20_000 + int(1e6), false, 0];
  for (let at = 0; at < days * perDay; at++) {
    const hour = ((at % perDay) * stepMs) / HOUR_MS;
    const sun = Math.max(0, Math.sin(((hour - 6) * Math.PI) / 12)) * (60 + int(40));
    if (int(4) === 0) isOn = !isOn;
    const used = { steady: 20 + int(60), thermostat: isOn ? 90 + int(10) : 1, solar: Math.round(sun) }[load];
    const step = kind === 'net' ? used + 5 - Math.round(2 * sun) : used;
    const fault = faults.find(({ from, length }) => at >= from && at < from + length);
    if (kind === 'daily' && hour === 0) total = 0;
    // While the total is near 0, a fault such as a reset looks like normal consumption and cannot be detected. A net meter can count down
    // and so may stay near 0 after a reset; only its last fault may therefore be a reset.
    const canReset = kind === 'net' ? fault === faults.at(-1) && Math.abs(total) > 1_000 : total > step;
    if (fault?.type === 'reset' && at === fault.from && canReset) total = 0;
    total += step;
    truth[Math.floor(at / perDay)]! += step / unit;
    if (at === fault?.from) stuck = total + 20_000;
    const wrong: Record<string, number> = {
      stuck,
      zero: 0,
      thousandfold: total * 1_000,
      tenth: Math.round(total / 10),
      higher: total + 2_000,
      lower: total - 2_000,
      garbage: int(2 ** 31),
    };
    // An inverter is off at night, and may wake up with yesterday's total.
    const isInverter = kind === 'daily' && load === 'solar';
    if (fault?.type === 'sleep' || (isInverter && (hour < 5 || hour > 19))) continue;
    const stale = isInverter && hour === 5 && int(6) === 0 ? readings.at(-1)?.[1] : undefined;
    const timeMs = START_MS + (kind === 'amount' ? at * stepMs : (at + 1) * stepMs - 1_000);
    readings.push([timeMs, stale ?? (kind === 'amount' ? step : (wrong[fault?.type ?? ''] ?? total)) / unit]);
  }
  // The tolerance is 2%, but at least 10 counts of the meter, for days with little consumption.
  const isRight = (day: number, amount: number | null): boolean =>
    amount !== null && Math.abs(amount - truth[day]!) <= Math.max(0.02 * Math.abs(truth[day]!), 10 / unit);
  return {
    readings,
    truth,
    isRight,
    stepMax: 100 / unit,
    day: 1 + int(days - 2),
    context: JSON.stringify({ seed, load, perDay, faults }),
  };
}
