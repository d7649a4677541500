import { phrase } from '../../../../core/base/errors/index.ts';
import { defaultSeverity, silentForMs } from '../../../../core/protocol/alerts/alert-selection.ts';
import { renameDevice } from '../../../../core/protocol/expression/index.ts';
import type { AlertRule, AlertRuleRequest, DeviceFacts } from '../../../../core/protocol/index.ts';
import { type Condition, parseCondition } from './condition.ts';
import { FLAP_WINDOW_MS } from './flapping.ts';
import { takesHysteresis } from './hysteresis.ts';
import { readsAttributes } from './own-limits.ts';
import { type Selector, selectorOf, selectorText } from './selector.ts';
import { isBatteryLow, refuse } from './threshold.ts';
import { checkThreshold, withUntil } from './until.ts';

/** A rule in the KV store. */
export interface RuleRecord
  extends Omit<
    AlertRule,
    'warnings' | 'siteContact' | 'isUnconfirmed' | 'timeZone' | 'device' | 'revision' | keyof Selector
  > {
  selector: Selector;
  syntax?: number;
  /** A new id is assigned when the condition or device pattern changes. */
  id: string;
  /** The record has replaced one of the same name, whose alerts it continues or ends. */
  isEdit?: boolean | undefined;
  /** The rule's destinations, encrypted because read-only users can read the KV store. */
  secret: string;
  /** A hash of the selector as a user last saved it. A rename that rewrites the selector keeps it, so that this is not seen as an edit. */
  selection: number;
  /**
   * The total duration of recent silences set by staff, and when the last one ends. At a total of a day, the site's contact is notified and
   * the total is reset.
   */
  staffSilences?: { totalMs: number; untilMs: number } | undefined;
}

/** A parsed rule. */
export interface Rule extends RuleRecord {
  condition: Condition;
  /** An alert that fires again this soon after a recovery may be flapping, so its next recovery is reported only once it has lasted. */
  flapWindowMs?: number;
  /** The site's time zone, for recurring silences. */
  timeZone?: (() => string | undefined) | undefined;
  /** For silences by location or terms. Undefined while the labels are not loaded. */
  factsOf?: (device: string) => DeviceFacts | undefined;
}

type Settings = Pick<RuleRecord, 'when' | 'until' | 'forMs' | 'hysteresis' | 'hasDefaultHysteresis' | 'selector'>;

const FOR_MS: Partial<Record<Condition['kind'], number>> = {
  silent: silentForMs([]),
  'site silent': 600_000,
  'automation fault': 10_000,
  'node down': 30_000,
  'store unreachable': 30_000,
};
const DISK_HYSTERESIS = 2;
const SILENT_MS_MIN = 1_000;
/** A timestamp more than this far in the future is assumed to date from before mesh time was set back. */
export const CLOCK_STEP_MS = 60_000;

/** Throws ALERT_RULE_INVALID. */
export function ruleOf(record: RuleRecord): Rule {
  const condition = conditionOf(record);
  // A default is not a setting, so the stored one does not count.
  const hysteresis = record.hasDefaultHysteresis ? sharedHysteresis(condition, record.until) : record.hysteresis;
  const rule = { ...record, hysteresis, condition };
  const isBattery = condition.kind === 'threshold' && condition.inputs.some(isBatteryLow);
  if (hasLimit(condition) || isBattery) return { ...rule, flapWindowMs: FLAP_WINDOW_MS.threshold };
  return condition.kind === 'threshold' ? { ...rule, flapWindowMs: FLAP_WINDOW_MS.state } : rule;
}

export function conditionOf({ when, until }: Pick<RuleRecord, 'when' | 'until'>): Condition {
  const condition = parseCondition(when);
  return condition.kind === 'threshold' ? withUntil(condition, until) : condition;
}

/** Fills in defaults. `known` is the rule that is edited. Throws ALERT_RULE_INVALID. */
export function settingsOf(given: Omit<AlertRuleRequest, 'name'>, known?: Settings): Settings {
  const [when = '', until] = [given.when, given.until].map((text) => text?.replace(/\p{Cc}/gu, ' ').trim());
  const condition = conditionOf({ when: given.when, until });
  const { forMs = FOR_MS[condition.kind] ?? 0, hysteresis = sharedHysteresis(condition, until) } = given;
  const devices = [given.device ?? [], given.devices ?? []].flat();
  // If every metric names its device (`temperature@outside`), selects only the first named device by default. Selecting all devices would
  // raise the same alert once for each.
  const named = condition.kind === 'threshold' ? condition.inputs.map(({ device }) => device) : [undefined];
  if (devices.length === 0 && !named.includes(undefined)) devices.push(named[0] as string);
  if (named.some((name) => name !== undefined && !/^[\w.-]{1,64}$/.test(name))) refuse('A device name must follow @.');
  const selector = selectorOf({ ...given, devices });
  const isKept = known?.when === when && known.until === until && hysteresisOf(known) === given.hysteresis;
  if (condition.kind === 'threshold' && !isKept) checkThreshold(condition, given.hysteresis);
  if (condition.kind !== 'threshold' && until !== undefined)
    refuse(phrase`--until applies only to a condition on metrics.`);
  if (hysteresis > 0 && !hasLimit(condition)) refuse('Hysteresis applies only to >, >=, < and <=.');
  if (condition.kind === 'silent' && forMs < SILENT_MS_MIN) refuse('`silent` needs a duration of at least 1 s.');
  if (condition.kind === 'store unreachable' && selectorText(selector) !== '*')
    refuse('`store unreachable` takes no device pattern.');
  if (given.locations?.length && isAboutSites(when)) refuse('Sites have no location.');
  if (given.locations?.length && !isAboutDevices(condition))
    refuse(`${condition.kind === 'automation fault' ? 'Automations' : 'Brokers and gateways'} have no location.`);
  if (given.where?.length && !isAboutDevices(condition)) refuse(phrase`--where applies only to a rule about devices.`);
  if (given.notifiesScopes && !isAboutDevices(condition) && !isAboutSites(when))
    refuse('Only a rule about devices or sites can notify the people responsible for them.');
  const hasDefaultHysteresis = given.hysteresis === undefined && (until !== undefined || hasLimit(condition));
  return {
    when,
    ...(until && { until }),
    forMs,
    hysteresis,
    ...(hasDefaultHysteresis && { hasDefaultHysteresis }),
    selector,
  };
}

/** The default hysteresis of each comparison in the condition, without duplicates. */
function defaultHysteresis(condition: Condition): number[] {
  if (condition.kind === 'disk') return [Math.min(DISK_HYSTERESIS, Number(condition.limit) / 2)];
  const checks = condition.kind === 'threshold' ? condition.checks : [];
  return [...new Set(checks.filter(takesHysteresis).map(({ hysteresis }) => hysteresis))];
}

/** 0 if the comparisons have different defaults. */
function sharedHysteresis(condition: Condition, until: string | undefined): number {
  const [first = 0, ...others] = until === undefined ? defaultHysteresis(condition) : [];
  return others.length === 0 ? first : 0;
}

function hasLimit(condition: Condition): boolean {
  return defaultHysteresis(condition).length > 0;
}

/** The hysteresis to pass to `verdictOf`: undefined if each comparison should use its own default. */
export function hysteresisOf({ hysteresis, hasDefaultHysteresis }: Settings): number | undefined {
  return hasDefaultHysteresis ? undefined : hysteresis;
}

/** The condition, with `@from` replaced by `@to`. */
export function movedWhen(when: string, from: string, to: string): string {
  return parseCondition(when).kind === 'threshold' ? renameDevice(when, from, to, 'condition') : when;
}

/** Whether it takes more than a device's name to tell if and how the rule watches it. */
export const dependsOnFacts = ({ selector, condition }: Pick<Rule, 'selector' | 'condition'>): boolean =>
  selector.locations.length > 0 || selector.where !== undefined || readsAttributes(condition);

export const isAboutSites = (when = ''): boolean => /^site\s+(?:silent|alert)$/i.test(when);

export function isAboutDevices({ kind }: Condition): boolean {
  return kind === 'threshold' || kind === 'anomaly' || kind === 'silent';
}

export function severityOf({
  severity,
  condition,
}: Pick<Rule, 'severity' | 'condition'>): NonNullable<Rule['severity']> {
  const isBattery = condition.kind === 'threshold' && condition.inputs.every(isBatteryLow);
  return severity ?? defaultSeverity(isBattery ? 'battery low' : condition.kind);
}
