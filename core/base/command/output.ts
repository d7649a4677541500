import { EXIT } from '../errors/index.ts';
import { io } from './io.ts';
import { escapeField } from './terminal.ts';

/** Rounds, and groups digits in threes: 1 234 567. */
export function count(value: number): string {
  return Math.round(value)
    .toString()
    .replace(/\B(?=(\d{3})+$)/g, ' ');
}

/** Formats aligned columns. Control characters in cells are escaped. */
export function table(headings: readonly string[], rawRows: readonly (readonly string[])[]): string {
  const rows = rawRows.map((row) => row.map(escapeField));
  const widths = headings.map((heading, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), heading.length),
  );
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd();
  return [line(headings), ...rows.map(line)].join('\n');
}

/** For example 512 B, 1.5 MiB. */
export function bytes(value: number): string {
  if (value < 1_024) return `${Math.round(value)} B`;
  const units = ['KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(units.length, Math.floor(Math.log2(value) / 10));
  return `${(value / 1_024 ** power).toFixed(1)} ${units[power - 1]}`;
}

/** For example 0.4 ms, 12 ms, 4.2 s, 3 min, 5 h, 2 d. */
export function duration(ms: number): string {
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 90_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms < 5_400_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} d`;
}

/** Like `duration`, but more precise below 10 ms: 12 µs, 1.25 ms. */
export function shortDuration(ms: number): string {
  if (ms < 0.9995) return `${Math.round(ms * 1_000)} µs`;
  return ms < 10 ? `${ms.toFixed(2)} ms` : duration(ms);
}

/** Always shows the sign: +12 µs, -1.25 ms. */
export function signed(value: number, text: (magnitude: number) => string): string {
  return `${value < 0 ? '-' : '+'}${text(Math.abs(value))}`;
}

/** Text from a device on one line, without control characters that a terminal would interpret. */
export function oneLine(text: string, lengthMax = 120): string {
  const line = text.replace(/[\p{Cc}\s]+/gu, ' ');
  return line.length > lengthMax ? `${line.slice(0, lengthMax - 1)}…` : line;
}

/** Prints a command's result: `value` with `--json`, otherwise the text. Returns the exit code for success. */
export function printResult<T>(json: boolean | undefined, value: T, text: string | ((value: T) => string)): number {
  if (json) io().stdout.write(`${JSON.stringify(value)}\n`);
  else io().stdout.write(`${typeof text === 'string' ? text : text(value)}\n`);
  return EXIT.ok;
}

/** How long before `nowMs` something happened, such as "5 min ago". */
export function ago(atMs: number, nowMs: number): string {
  return `${duration(Math.max(0, nowMs - atMs))} ago`;
}
