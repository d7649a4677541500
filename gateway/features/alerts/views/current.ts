import type { AlertNotification } from '../../../../core/protocol/index.ts';
import {
  type Alert,
  alertVerdictOf,
  conditionFor,
  doubtedSamplesIn,
  type Facts,
  hysteresisOf,
  keyOf,
  type Notification,
  type Rule,
  subjectOf,
  valuesOf,
  whenFor,
  withFacts,
} from '../core/index.ts';
import type { AlertState } from '../state/mirror.ts';
import type { Naming } from './plain-words.ts';

/* A stored alert has only the value that fired it. These functions look up the device's latest value, to show to users instead. */

type Current = Pick<Facts, 'values' | 'isLast' | 'when'> & { currentValue?: number };

/** An open threshold alert's values in the live state. Undefined for other alerts, or without a newer reading. */
export function currentOf(rule: Rule, key: string, mirror: AlertState, names: Naming): Current | undefined {
  const [{ condition }, { device, metric, isMissing }] = [rule, subjectOf(key)];
  const [alerts, entry] = [mirror.alertsOf(rule), names.entryOf(device)];
  const alert = alerts.get(key);
  if (condition.kind !== 'threshold' || isMissing || alert === undefined) return undefined;
  if ((entry?.lastSeenMs ?? 0) < Math.floor(alert.lastMs)) return undefined;
  const entryOf = (name?: string): typeof entry => (name === undefined ? entry : names.entryOf(name));
  const { until: _, ...when } = conditionFor(condition, device, names) ?? condition;
  const { level, causes } = alertVerdictOf(
    when,
    hysteresisOf(rule),
    (input) =>
      doubtedSamplesIn(entryOf(input.device), input, (field) =>
        names.windowOf?.(input.device ?? device, field, input),
      ).filter((sample) => sample.metric === (metric ?? sample.metric)),
    'clear',
  );
  const sample = causes[0]?.samples[0];
  if (sample === undefined) return undefined;
  // Omits the limit from the text unless it is breached, since an alert stays open while its value is within the hysteresis.
  const values = causes.map(({ check, samples }) =>
    valuesOf(level === 'breach' ? check : { ...check, limit: undefined }, samples, entryOf),
  );
  const missing = alerts.get(keyOf({ device, metric: sample.metric, isMissing: true }));
  const isLast = missing?.phase === 'firing' && missing.end === undefined;
  const value = sample.reported ?? sample.value;
  return {
    values,
    isLast,
    when: whenFor(rule, device, names),
    ...(typeof value === 'number' && !isLast && { currentValue: value }),
  };
}

export function withCurrent(sent: Notification, current: Current | undefined, names: Naming): Notification {
  if (current === undefined) return sent;
  const [{ values, isLast, when, ...latest }, { label, flap, waitedMs }] = [current, sent.facts];
  return withFacts({ ...sent, ...latest }, { kind: 'values', values, isLast, when, label, flap, waitedMs }, names);
}

/** The alerts that a firing notification reported, and that are still firing. */
export function stillFiring(sent: AlertNotification, rule: Rule, mirror: AlertState): string[] {
  const alerts = mirror.alertsOf(rule);
  const isFiring = (alert: Alert | undefined): boolean => alert?.phase === 'firing' && alert.sinceMs < sent.atMs + 1;
  const keys = sent.devices.includes(sent.device)
    ? [keyOf(sent), keyOf({ ...sent, metric: undefined })]
    : [...alerts.keys()].filter(
        (key) => sent.count > sent.devices.length || sent.devices.includes(subjectOf(key).device),
      );
  return keys.filter((key) => isFiring(alerts.get(key)));
}

/** Updates a delayed firing notification with the device's latest value. Returns it unchanged if there is no newer value. */
export function refreshed(sent: Notification, rule: Rule, mirror: AlertState, names: Naming): Notification {
  const [key] = sent.state === 'firing' && sent.devices.includes(sent.device) ? stillFiring(sent, rule, mirror) : [];
  return key === undefined ? sent : withCurrent(sent, currentOf(rule, key, mirror, names), names);
}
