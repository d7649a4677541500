import { LatticeError } from '../../../core/errors/index.ts';
import type { AlertRule, AlertSilence } from '../../../core/protocol/index.ts';
import { type Condition, isEquality, parseCondition } from './condition.ts';

/** A rule in the KV store. */
export interface RuleRecord extends Omit<AlertRule, 'warnings'> {
  /** A new id is assigned when the condition or device pattern changes, which ends the rule's current alerts. */
  id: string;
  /** The rule's destinations, encrypted because read-only users can read the KV store. */
  secret: string;
}

export interface Rule extends RuleRecord {
  condition: Condition;
}

const FOR_MS: Partial<Record<Condition['kind'], number>> = {
  silent: 300_000,
  'node down': 30_000,
  'store unreachable': 30_000,
};
/** Default hysteresis by metric, in the metric's unit: a little above the noise of common sensors. */
const HYSTERESIS = new Map(Object.entries({ temperature: 0.5, humidity: 2, pressure: 1, co2: 50 }));
const DISK_HYSTERESIS = 2;
const SILENT_MS_MIN = 1_000;
/** A timestamp more than this far in the future is assumed to date from before mesh time was set back. */
export const CLOCK_STEP_MS = 60_000;

/** Fills in defaults. Throws ALERT_RULE_INVALID. */
export function settingsOf(given: {
  when: string;
  forMs?: number | undefined;
  hysteresis?: number | undefined;
  device?: string | undefined;
}): Pick<RuleRecord, 'when' | 'forMs' | 'hysteresis' | 'device'> {
  const condition = parseCondition(given.when);
  const { forMs = FOR_MS[condition.kind] ?? 0, hysteresis = defaultHysteresis(condition), device = '*' } = given;
  const refuse = (problem: string): never => {
    throw new LatticeError('ALERT_RULE_INVALID', problem);
  };
  if (hysteresis > 0 && (!('operator' in condition) || isEquality(condition.operator)))
    refuse('Hysteresis applies only to >, >=, < and <=.');
  if (condition.kind === 'silent' && forMs < SILENT_MS_MIN) refuse('`silent` needs a duration of at least 1 s.');
  if (condition.kind === 'store unreachable' && device !== '*') refuse('`store unreachable` takes no device pattern.');
  return { when: given.when.trim().replace(/\p{Cc}/gu, ' '), forMs, hysteresis, device };
}

function defaultHysteresis(condition: Condition): number {
  if (condition.kind === 'disk') return Math.min(DISK_HYSTERESIS, Number(condition.limit) / 2);
  if (condition.kind !== 'threshold' || isEquality(condition.operator)) return 0;
  return HYSTERESIS.get(condition.metric) ?? 0;
}

export function isAboutDevices({ kind }: Condition): boolean {
  return kind === 'threshold' || kind === 'anomaly' || kind === 'silent';
}

/** `*` matches any characters. Linear, unlike a regular expression with many wildcards. */
export function matches(pattern: string, name: string): boolean {
  if (pattern === '*') return true;
  if (!pattern.includes('*')) return pattern === name;
  const [head = '', ...parts] = pattern.split('*');
  const tail = parts.pop() ?? '';
  if (!name.startsWith(head)) return false;
  let at = head.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - at >= tail.length && name.endsWith(tail);
}

export function isSilenced({ silences }: Pick<Rule, 'silences'>, device: string, nowMs: number): boolean {
  return silences.some((silence) => isInForce(silence, nowMs) && matches(silence.device, device));
}

/** Whether a silence is active. One that starts in the future was set by a wrong clock, and is ignored. */
export function isInForce({ sinceMs = 0, untilMs }: AlertSilence, nowMs: number): boolean {
  return nowMs < untilMs && sinceMs < nowMs + CLOCK_STEP_MS;
}
