import type { ActiveAlert } from '../../../core/protocol/alerts/alert-rules.ts';

export const missingText = (isFlapping?: boolean): string => (isFlapping ? 'Keeps dropping out' : 'No data');

/** The color of the most severe of some firing alerts. */
export function toneOf(
  alerts: readonly Partial<Pick<ActiveAlert, 'severity' | 'isSilenced'>>[],
): 'bad' | 'warn' | 'idle' {
  const levels = alerts.flatMap(({ severity = 'critical', isSilenced }) => (isSilenced ? [] : severity));
  return levels.includes('critical') ? 'bad' : levels.includes('warning') ? 'warn' : 'idle';
}

/** The color of a Pi input's status. Any text other than the two of INPUT_STATUS, whose module needs zod, describes a failure. */
export const inputTone = (status: string): 'ok' | 'idle' | 'bad' =>
  status === 'ok' ? 'ok' : status === 'Waiting for a reading.' ? 'idle' : 'bad';

const TONES = ['bad', 'warn', 'idle'];

/** Sorts the most severe first. */
export const byTone = (a: { tone: string }, b: { tone: string }): number =>
  TONES.indexOf(a.tone) - TONES.indexOf(b.tone);
