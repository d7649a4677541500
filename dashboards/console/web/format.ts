import { metricLabel, valueWord } from '../../../core/protocol/wording/words.ts';
import { display } from './units.ts';

export { metricLabel };

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

export function count(value: number): string {
  return whole.format(value);
}

/** Larger rates get fewer decimals: 0.42, 4.2, 42, 4,200. */
export function rate(perS: number | null): string {
  if (perS === null) return '–';
  const decimals = perS >= 100 || Number.isInteger(perS) ? 0 : perS >= 1 ? 1 : 2;
  return new Intl.NumberFormat('en', { maximumFractionDigits: decimals }).format(perS);
}

/** A duration in one unit: 350 ms, 4.2 s, 3 min, 5 h, 2 d. */
export function duration(ms: number): string {
  if (ms < 1) return '<1 ms';
  if (ms < 995) return `${ms < 100 ? Math.round(ms) : Math.round(ms / 10) * 10} ms`;
  const s = ms / 1_000;
  if (s < 9.95) return `${s.toFixed(1).replace(/\.0$/, '')} s`;
  if (s < 90) return `${Math.round(s)} s`;
  if (s < 5_400) return `${Math.round(s / 60)} min`;
  return s < 172_800 ? `${Math.round(s / 3_600)} h` : `${Math.round(s / 86_400)} d`;
}

/** A duration without rounding, for settings: 1 h 30 min. */
export function exactDuration(ms: number): string {
  const parts = {
    d: ms / 86_400_000,
    h: (ms / 3_600_000) % 24,
    min: (ms / 60_000) % 60,
    s: (ms / 1_000) % 60,
    ms: ms % 1_000,
  };
  const texts = Object.entries(parts).flatMap(([unit, amount]) =>
    amount >= 1 ? [`${Math.floor(amount)} ${unit}`] : [],
  );
  return texts.join(' ') || '0 s';
}

/** A duration with microsecond precision: 12 µs, 1.25 ms, 34 ms. */
export function fine(ms: number): string {
  if (ms < 0.9995) return `${Math.round(ms * 1_000)} µs`;
  return ms < 10 ? `${ms.toFixed(2)} ms` : duration(ms);
}

export function signedFine(ms: number): string {
  return `${ms <= -0.0005 ? '−' : '+'}${fine(Math.abs(ms))}`;
}

export function ago(ms: number | null): string {
  if (ms === null) return 'never';
  if (ms < 1_500) return 'now';
  return `${duration(ms < 90_000 ? Math.round(ms / 1_000) * 1_000 : ms)} ago`;
}

export function bytes(value: number): string {
  if (value < 1_024) return `${value} B`;
  const units = ['KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(units.length, Math.floor(Math.log2(value) / 10));
  return `${(value / 1_024 ** power).toFixed(1)} ${units[power - 1]}`;
}

export interface ShownValue {
  label: string;
  text: string;
  symbol: string;
}

type Reading = number | boolean | string | null;

/** A stored value in the viewer's units. `states` are the words for true and false, such as `open/closed`. */
export function shown(metric: string, value: Reading, unit?: string, states?: string): ShownValue {
  const label = metricLabel(metric);
  if (value === null) return { label, text: 'unavailable', symbol: '' };
  if (metric === 'uptime' && typeof value === 'number') return { label, text: duration(value * 1_000), symbol: '' };
  const word = valueWord(metric, value, states);
  if (word !== undefined || typeof value !== 'number') return { label, text: word ?? String(value), symbol: '' };
  const { number, symbol } = display(metric, unit);
  return { label, text: number(value), symbol };
}

/** Formats a value with its unit, such as "21.5 °C". */
export function withUnit(metric: string, value: Reading, unit?: string, states?: string): string {
  const { text, symbol } = shown(metric, value, unit, states);
  return `${text} ${symbol}`.trimEnd();
}

const DATE_AND_TIME = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'medium' });

export function dateAndTime(wallMs: number): string {
  return Number.isNaN(new Date(wallMs).getTime()) ? 'Invalid date' : DATE_AND_TIME.format(wallMs);
}
