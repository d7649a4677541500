import type { LogLine } from './log-page.ts';

const LEVELS: Record<string, string> = { 10: 'trace', 20: 'debug', 30: 'info', 40: 'warn', 50: 'error', 60: 'fatal' };
const TIME_MS_MAX = 8.64e15;
/** Swedish dates are those of ISO 8601. It is built on first use, since it loads locale data. */
let timeFormat: Intl.DateTimeFormat | undefined;

export const notice = (message: string): LogLine => ({ level: 'warn', source: 'notice', message, fields: {} });

/** Reads a line of pino's. Any other text becomes the message. */
export function parseLogLine(text: string): LogLine {
  // A shim without cursors cuts long lines, mostly within a string.
  for (const ending of ['', '…"}', '}']) {
    try {
      const { level, time, source, msg = '', part, device, site, pid, hostname, ...fields } = JSON.parse(text + ending);
      if (typeof level !== 'number') break;
      const line = { level: LEVELS[level] ?? String(level), message: String(msg), fields };
      return {
        ...(typeof time === 'number' && Math.abs(time) <= TIME_MS_MAX && { timeMs: time }),
        source: source === 'app' ? 'program' : 'shim',
        ...line,
      };
    } catch {}
  }
  return { level: 'info', source: 'shim', message: text, fields: {} };
}

/** One line, in the local time zone. It may contain control characters. */
export function logText({ timeMs, level, source, message, fields }: LogLine): string {
  if (source === 'notice') return `-- ${message}`;
  timeFormat ??= new Intl.DateTimeFormat('sv-SE', { dateStyle: 'short', timeStyle: 'medium' });
  const time = timeMs === undefined ? '' : timeFormat.format(timeMs);
  const pairs = Object.entries(fields).map(
    ([name, value]) => `${name}=${typeof value === 'string' && /^\S+$/.test(value) ? value : JSON.stringify(value)}`,
  );
  return [time.padEnd(19), level.toUpperCase().padEnd(5), source.padEnd(7), message, ...pairs].join(' ');
}
