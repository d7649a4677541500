import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { fieldsRead } from './coverage.ts';
import type { Alert, Alerts, Member, Observation } from './machine.ts';
import { breachesAfterEdit } from './replacement.ts';
import { isAboutDevices, type Rule } from './rule.ts';
import { type FactSource, isSelected, selects } from './selector.ts';
import { NO_DEVICE, subjectOf } from './subject.ts';

/* Decides which alerts outlive a new condition or selector, and keep their start, acknowledgement and escalations. */

export interface EditSources {
  directory: FactSource & { entryOf(device: string): DeviceEntry | undefined };
  /** The breaches that a device's latest values make under a threshold rule, including those that the values cannot rule out. */
  breachesOf(rule: Rule, device: string): Pick<Observation, 'device' | 'value' | 'detail' | 'cause'>[];
}

/** Splits the alerts of the rule's `old` version into those that continue, under their new keys, and those that end. */
export function alertsAfterEdit(
  old: Pick<Rule, 'when' | 'condition'>,
  rule: Rule,
  alerts: Alerts,
  { directory, breachesOf }: EditSources,
): { kept: Alerts; ended: Alerts } {
  const { kind } = rule.condition;
  const [kept, ended] = [new Map<string, Alert>(), new Map<string, Alert>()];
  const fieldsOf = (version: Pick<Rule, 'condition'>, key: string): string[] => {
    const { device, metric } = subjectOf(key);
    const entry = directory.entryOf(device);
    return (entry ? fieldsRead(version, entry, true, () => true) : []).filter((each) => each === (metric ?? each));
  };
  const successorOf = (key: string, alert: Alert): Member | undefined => {
    const [{ device, metric, isMissing }, { noData }] = [subjectOf(key), alert];
    if (kind !== old.condition.kind || (kind === 'anomaly' && rule.when !== old.when)) return undefined;
    if (!isAboutDevices(rule.condition))
      return key === 'site' || selects(rule.selector, device) ? [key, { ...alert }] : undefined;
    if (noData?.cause === 'replaced') {
      const [breach] = breachesAfterEdit(rule, [{ device: key, noData }], alert.lastMs);
      return breach && [key, { ...alert, noData: breach.noData }];
    }
    // The next check for missing data reviews these.
    if (key === NO_DEVICE || (noData && metric === undefined)) return [key, { ...alert }];
    if (isMissing) return fieldsOf(rule, key).length > 0 ? [key, { ...alert }] : undefined;
    if (!isSelected(rule.selector, device, directory)) return undefined;
    if (kind !== 'threshold' || rule.when === old.when) return [key, { ...alert }];
    // An acknowledgement must not pass to an alarm about another metric.
    const before = alert.end ? [] : fieldsOf(old, key);
    const { device: next, ...values } =
      breachesOf(rule, device).find(
        (each) => !kept.has(each.device) && fieldsOf(rule, each.device).some((field) => before.includes(field)),
      ) ?? {};
    return next === undefined ? undefined : [next, { ...alert, cause: undefined, ...values }];
  };
  for (const [key, alert] of alerts) {
    const successor = alert.phase === 'over' ? undefined : successorOf(key, alert);
    if (successor) kept.set(...successor);
    else ended.set(key, alert);
  }
  return { kept, ended };
}
