import { type Metric, metricOf } from '../../../core/protocol/metrics.ts';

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
  return `${ms < 0 ? '−' : '+'}${fine(Math.abs(ms))}`;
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

/** Words that firmware runs together or that are abbreviations. */
const WORDS = new Map([
  ['linkquality', 'link quality'],
  ...['RSSI', 'SNR', 'LQI', 'CPU', 'RAM', 'MQTT', 'VOC', 'CO2', 'UV', 'Wi-Fi'].map(
    (word) => [word.toLowerCase().replace('-', ''), word] as const,
  ),
]);

/** A metric's name in sentence case, however the device spells it: `energy_today`, `soilMoisture`, `DS18B20-1.temperature`. */
export function metricLabel(metric: string): string {
  const row = /[./]/.test(metric.replace(/\.\d+$/, '')) ? undefined : metricOf(metric);
  if (row !== undefined) return `${row.label} ${/[_.](\d+)$/.exec(metric)?.[1] ?? ''}`.trimEnd();
  const words = metric.split(/[_./]+|(?<=\p{Ll}{2})(?=\p{Lu})/u).filter(Boolean);
  const text = words
    .map((word) => WORDS.get(word.toLowerCase()) ?? (/^\p{Lu}\p{Ll}+$/u.test(word) ? word.toLowerCase() : word))
    .join(' ');
  // A first word with capitals of its own, such as pH, keeps its spelling.
  return text.replace(/^\p{Ll}(?!\p{Lu})/u, (first) => first.toUpperCase()) || metric;
}

export function shown(metric: string, value: number | boolean | string | null, unit = ''): ShownValue {
  const row: Metric | undefined = metricOf(metric);
  const label = metricLabel(metric);
  if (value === null) return { label, text: 'unavailable', symbol: '' };
  if (metric === 'uptime' && typeof value === 'number') return { label, text: duration(value * 1_000), symbol: '' };
  if (typeof value === 'boolean') return { label, text: value ? 'on' : 'off', symbol: '' };
  if (typeof value === 'string') return { label, text: value, symbol: '' };
  const decimals = row?.decimals ?? (Number.isInteger(value) ? 0 : 2);
  const text = new Intl.NumberFormat('en', { minimumFractionDigits: decimals, maximumFractionDigits: decimals }).format(
    value,
  );
  // Checks the type of `unit`, since looking up a metric named `constructor` in the units object returns a function.
  return { label, text, symbol: row?.symbol ?? (typeof unit === 'string' ? unit : '') };
}

/** Formats a value with its unit, such as "21.5 °C". */
export function withUnit(metric: string, value: number | boolean | string | null, unit?: string): string {
  const { text, symbol } = shown(metric, value, unit);
  return `${text} ${symbol}`.trimEnd();
}

export function dateAndTime(wallMs: number): string {
  return new Date(wallMs).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'medium' });
}
