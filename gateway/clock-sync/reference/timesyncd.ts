import { type Clock, DAY_MS, HOUR_MS } from '../../../core/base/time/index.ts';
import type { Discipline } from './discipline.ts';
import type { RunCommand } from './run-command.ts';

/** Linux marks its clock unsynchronised once the maximum error, which grows by 500 ppm, reaches this (NTP_PHASE_LIMIT). */
const KERNEL_UNCERTAINTY_MS = 16_000;
/** Assumed drift of an uncorrected crystal. */
const DRIFT_PPM = 100;
/** The file that timesyncd touches at each synchronisation; see systemd-timesyncd.service(8). */
const SYNCHRONISED_FILE = '/run/systemd/timesync/synchronized';

const UNIT_MS: Record<string, number> = {
  us: 0.001,
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: HOUR_MS,
  d: DAY_MS,
};

/**
 * Asks systemd. timesyncd reports its last exchange and when it happened, which bounds the error. If another daemon set the
 * clock, systemd reports only the kernel's synchronised flag, which bounds the error at 16 s.
 */
export async function askTimesyncd(run: RunCommand, clock: Clock): Promise<Discipline | { unavailable: string }> {
  const shown = await run('timedatectl', ['show', '--property=NTPSynchronized', '--value']);
  if ('failed' in shown) return { unavailable: shown.failed };
  if (shown.stdout.trim() !== 'yes') return { refused: 'systemd reports that the clock is not synchronised' };
  const touched = await run('stat', ['--format=%Y', SYNCHRONISED_FILE]);
  const status = await run('timedatectl', ['timesync-status', '--no-pager']);
  if ('failed' in touched || 'failed' in status) {
    return { source: 'kernel, synchronised', stratum: undefined, uncertaintyMs: KERNEL_UNCERTAINTY_MS };
  }
  const ageMs = Math.max(0, clock.wallMs() - Number(touched.stdout) * 1_000);
  return parseTimesyncStatus(status.stdout, ageMs);
}

/**
 * Parses `timedatectl timesync-status`, ageMs after the last synchronisation. The error bound adds up Offset (slewed away at an
 * unknown rate), drift since then, half of Delay, and the server's Root distance.
 */
export function parseTimesyncStatus(text: string, ageMs: number): Discipline {
  const fields = new Map<string, string>();
  for (const line of text.split('\n')) {
    const colon = line.indexOf(':');
    if (colon > 0) fields.set(line.slice(0, colon).trim(), line.slice(colon + 1).trim());
  }
  if (fields.get('Packet count') === '0') return { refused: 'timesyncd has had no response yet' };
  if (fields.get('Leap') === 'not synchronized') return { refused: "timesyncd's server is not synchronised" };
  const server = fields.get('Server') ?? '';
  const stratum = Number(fields.get('Stratum') ?? NaN);
  const distanceMs = timeSpanMs(fields.get('Root distance'));
  const offsetMs = timeSpanMs(fields.get('Offset')?.replace(/^[+-]/, ''));
  const delayMs = timeSpanMs(fields.get('Delay'));
  const uncertaintyMs = offsetMs + delayMs / 2 + distanceMs + (ageMs * DRIFT_PPM) / 1e6;
  if (!Number.isInteger(stratum) || !Number.isFinite(uncertaintyMs)) {
    return { refused: 'timedatectl timesync-status lacks the fields needed to compute the uncertainty' };
  }
  // timesyncd reports the server's stratum; this machine's is one higher.
  return { source: `timesyncd ${server}`, stratum: stratum + 1, uncertaintyMs };
}

/** Parses a systemd.time(7) span as printed: `1min 4s`, `24.042ms`, `0`. Ignores a suffix in parentheses. NaN if invalid. */
function timeSpanMs(text: string | undefined): number {
  const span = (text ?? '').replace(/\(.*$/, '').trim();
  if (span === '0') return 0;
  let totalMs = span === '' ? NaN : 0;
  for (const part of span.split(/\s+/)) {
    const [, amount, unit = ''] = /^([\d.]+)([a-z]+)$/.exec(part) ?? [];
    totalMs += Number(amount) * (UNIT_MS[unit] ?? NaN);
  }
  return totalMs;
}
