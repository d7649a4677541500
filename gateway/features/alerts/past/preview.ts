import { nextTurn } from '../../../../core/base/structures/index.ts';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import type { AlertPreview, AlertPreviewRequest } from '../../../../core/operations/alerts.ts';
import {
  type Alerts,
  alertVerdictOf,
  conditionFor,
  doubtedSamplesIn,
  type FactSource,
  hysteresisOf,
  isSelected,
  keyOf,
  type Latest,
  type Level,
  type Observation,
  type Rule,
  type RuleRecord,
  refuse,
  ruleOf,
  settingsOf,
  step,
  subjectOf,
  type Threshold,
} from '../core/index.ts';
import { REPLAY_MAX, type SampleOptions, storedSamples } from './samples.ts';

const WEEK_MS = 7 * DAY_MS;
const SAMPLES_PER_TURN = 200;

export interface PreviewOptions extends SampleOptions {
  facts: FactSource;
  isCancelled(): boolean;
}

type Observe = (key: string, level: Level, atMs: number) => void;

/**
 * Runs the engine's state machine over the stored readings of the week before `toMs`. It leaves out the longer damping of slow sensors,
 * which would hide that a limit is too tight. Throws ALERT_RULE_INVALID.
 */
export async function preview(request: AlertPreviewRequest, options: PreviewOptions): Promise<AlertPreview> {
  const rule: Rule = { ...ruleOf(settingsOf(request) as RuleRecord), silences: [], createdAtMs: 0 };
  const { directory, facts, toMs } = options;
  const isWatched = (device: string): boolean =>
    isSelected(rule.selector, device, facts) && conditionFor(rule.condition, device, facts) !== undefined;
  const covered = new Set(directory.names().filter(isWatched));
  const [states, levels] = [new Map<string, Alerts>(), new Map<string, Level>()];
  const [fired, days] = [new Set<string>(), new Set<number>()];
  let lastFiredMs: number | undefined;
  const advance = (key: string, nowMs: number, ...observations: Observation[]): void => {
    const { alerts, transitions } = step(rule, states.get(key) ?? new Map(), { nowMs, observations, isSettled: true });
    states.set(key, alerts);
    for (const [, { sinceMs }] of transitions.flatMap(({ members }) => members)) {
      fired.add(`${key} ${sinceMs}`);
      lastFiredMs = Math.max(lastFiredMs ?? 0, sinceMs + rule.forMs);
    }
  };
  const observe: Observe = (key, level, atMs) => {
    days.add(Math.ceil((toMs - atMs) / DAY_MS));
    if (levels.get(key) === level) return;
    levels.set(key, level);
    // The timers that came due since the last change run first.
    advance(key, atMs);
    advance(key, atMs, { device: key, level, atMs });
  };
  if (rule.condition.kind === 'threshold') await observeValues(rule, covered, options, observe);
  else if (rule.condition.kind === 'silent') await observeGaps(rule, covered, options, observe);
  else refuse('Only a rule about readings can be tried on the past.');
  for (const key of states.keys()) advance(key, toMs);
  const isFiring = [...states].some(([key, alerts]) => alerts.get(key)?.phase === 'firing');
  return { firings: fired.size, isFiring, lastFiredMs: lastFiredMs && Math.floor(lastFiredMs), days: days.size };
}

async function observeValues(rule: Rule, covered: Set<string>, options: PreviewOptions, observe: Observe) {
  const condition = rule.condition as Threshold;
  const { inputs, isPerField, isSimple } = condition;
  const inputsOf = (name: string) => inputs.filter(({ device }) => (device ? device === name : covered.has(name)));
  const { entries, samples } = await storedSamples(inputsOf, options.toMs - WEEK_MS, options, refuse);
  for (const entry of entries.values()) entry.metrics = {};
  const subjects = [...covered].filter((name) => entries.has(name) || inputs.every(({ device }) => device));
  if (subjects.length > REPLAY_MAX.devices) refuse(`It reads over ${REPLAY_MAX.devices} sensors.`);
  for (let sample = samples.pop(); sample && !options.isCancelled(); sample = samples.pop()) {
    const [{ device, metric, value, atMs }, next] = [sample, samples.at(-1)];
    Object.assign(entries.get(device)!.metrics, { [metric]: value });
    if (samples.length % SAMPLES_PER_TURN === 0) await nextTurn();
    // The values of one reading are evaluated together.
    if (next?.atMs === atMs && next.device === device) continue;
    const check = (key: string, latest: Latest): void => {
      const own = conditionFor(condition, subjectOf(key).device, options.facts) ?? condition;
      const { level } = alertVerdictOf(own, hysteresisOf(rule), latest, isSimple ? undefined : 'clear');
      if (level !== undefined) observe(key, level, atMs);
    };
    for (const subject of inputs.some((input) => input.device === device) ? subjects : [device]) {
      const latest: Latest = (input) => doubtedSamplesIn(entries.get(input.device ?? subject), input);
      if (!isPerField) check(subject, latest);
      else for (const each of latest(inputs[0]!)) check(keyOf({ device, metric: each.metric }), () => [each]);
    }
  }
}

async function observeGaps({ forMs }: Rule, covered: Set<string>, options: PreviewOptions, observe: Observe) {
  const { source, toMs, isCancelled } = options;
  if (covered.size > REPLAY_MAX.devices) refuse(`It reads over ${REPLAY_MAX.devices} sensors.`);
  let count = 0;
  for (const device of covered) {
    const fields = [...(await source.fields(device)).keys()];
    let seenMs = toMs;
    // Dates the breach half a millisecond after the last reading. That reading was observed as `clear` at `seenMs`, and the alert state
    // machine ignores an observation that is not later than the previous one.
    const checkAt = (atMs: number) => atMs - seenMs > forMs && observe(device, 'breach', seenMs + 0.5);
    for await (const page of fields.length > 0 ? source.rows({ device, fields, fromMs: toMs - WEEK_MS, toMs }) : []) {
      count += page.length;
      if (count > REPLAY_MAX.samples) refuse('Its sensors have too many readings.');
      if (isCancelled()) return;
      for (const [atMs] of page) {
        checkAt(atMs);
        observe(device, 'clear', atMs);
        seenMs = atMs;
      }
    }
    checkAt(toMs);
  }
}
