import { InvalidArgumentError } from 'commander';
import { parseDuration } from '../../core/base/time/duration.ts';

/** As `parseDuration`, but a bare number is seconds. */
export function durationMs(text: string): number {
  return parseDuration(/^\d+$/.test(text) ? `${text}s` : text);
}

export function durationOf(text: string): number {
  const ms = durationMs(text);
  if (Number.isNaN(ms)) throw new InvalidArgumentError('Expected a duration such as 500ms, 30s, 5m, 2h, 1d, 1w or 2y.');
  return ms;
}

export function positiveDurationOf(text: string): number {
  const ms = durationOf(text);
  if (ms === 0) throw new InvalidArgumentError('Expected a duration longer than 0.');
  return ms;
}

export function parseGrace(text: string): number {
  const ms = durationMs(text);
  if (ms <= durationMs('365d')) return ms;
  throw new InvalidArgumentError('It must be a duration from 0 to 365d, such as 12h.');
}
