import { phrase } from '../../../../core/base/errors/index.ts';
import { ALERT_CONDITIONS } from '../../../../core/protocol/index.ts';
import type { Comparison } from './comparison.ts';
import { parseThreshold, refuse, type Threshold } from './threshold.ts';

export type Condition =
  | Threshold
  | ({ kind: 'disk' } & Comparison)
  | { kind: 'anomaly'; metric: string | undefined }
  | { kind: (typeof PHRASES)[number] };

/** Marks a stored rule whose conditions are in today's grammar. */
export const SYNTAX = 2;

const PHRASES = [
  'silent',
  'node down',
  'readings dropped',
  'store unreachable',
  'automation fault',
  'site silent',
  'site alert',
] as const;
const DISK_PERCENT = 90;
const DISK = /^disk ?([<>=!]+) ?["']?([\d.+e]+)%["']?$/;
const ANOMALY = /^\s*anomaly(?:\s*(["'`])(.*)\1|\s+([^\s<>=!"'`]+))?\s*$/i;

/** Reads a rule's condition, which is one of a few phrases, or else an expression. Throws ALERT_RULE_INVALID. */
export function parseCondition(given: string): Condition {
  const text = given.replace(/\p{Cc}/gu, ' ');
  const words = text.trim().toLowerCase().replace(/\s+/g, ' ');
  const kind = PHRASES.find((each) => each === words);
  if (kind !== undefined) return { kind };
  const anomaly = ANOMALY.exec(text);
  if (anomaly) return { kind: 'anomaly', metric: anomaly[2] ?? anomaly[3] };
  const [, operator, percent] = DISK.exec(words === 'disk filling' ? `disk>${DISK_PERCENT}%` : words) ?? [];
  if (operator !== undefined) {
    if (operator !== '>' && operator !== '>=') refuse('Expected > or >=; the limit is the share of the disk in use.');
    const limit = Number(percent);
    return limit > 0 && limit < 100 ? { kind: 'disk', operator, limit } : refuse('Expected 1% to 99%.');
  }
  if (/[<>=!&|?]|\b(?:and|or|not|any|battery low)\b/.test(words)) return parseThreshold(text);
  if (words.startsWith('silent '))
    refuse(phrase`Give the duration separately${{ advice: ", as in --when silent --for '10m'" }}.`);
  return refuse(`Expected a comparison. Conditions: ${ALERT_CONDITIONS.map(({ when }) => when).join(', ')}.`);
}
