import type { AlertNotification } from '../../../core/protocol/alerts/alert-rules.ts';
import type { AutomationFact } from '../../../core/protocol/automations/automation-facts.ts';
import type { MetricValue } from '../../../core/protocol/index.ts';

/*
 * What an alert or a notification is about, as data. Titles, units and scopes are decided from these facts, never from a sentence.
 * They are stored with the event but not published.
 */

/** Why an alert ended without a recovery. */
export type End = 'removed' | 'unwatched' | 'away' | 'replaced' | 'deleted' | 'reinstalled' | 'newLimit';

export type NoDataCause =
  | 'unknown'
  | 'offline'
  | 'battery'
  | 'late'
  | 'broker'
  | 'stalled'
  | 'moved'
  | 'changed'
  | 'unset'
  | 'unread'
  | 'replaced'
  | 'absent'
  | 'unmatched';

export type SiteFault = 'quorum' | 'unsaved' | 'single copy';

/** A breached comparison: its index in the rule's `checks`, and its inputs. A tuple, since a rule's alerts must fit in the KV store. */
export type Breach = [check: number, ...inputs: [metric: string, value: MetricValue, reported?: MetricValue][]];

/** The facts of an alert's breach. */
export interface Cause {
  breaches?: Breach[];
  /** The machine that runs a part which is down. */
  machine?: string;
  faults?: SiteFault[];
  automation?: AutomationFact[] | undefined;
}

/** A field's value, with the label and the unit symbol that the field had at the time. */
export interface Value {
  metric: string;
  label: string;
  value: MetricValue;
  unit: string;
  /** Set if the rule names the device, as in `temperature@shed`. */
  device?: string | undefined;
  /** Set if the value was converted to the standard unit of this quantity, as for `any temperature`. */
  quantity?: string | undefined;
  limit?: [operator: '>' | '>=' | '<' | '<=' | '==' | '!=', limit: MetricValue] | undefined;
  isBatteryLow?: boolean | undefined;
  /** The value is a function over a window, so it is a number even if the metric is a state. */
  isWindow?: true;
  /** Set for a change or a rate, which converts to other units as a difference. */
  per?: '' | '/h' | undefined;
}

export type Kind =
  | 'values'
  | 'condition'
  | 'battery'
  | 'probe stuck'
  | 'probe failed'
  | 'probe stopped'
  | 'probe unavailable'
  | 'short window'
  | 'group short window'
  | 'anomaly'
  | 'silent'
  | 'no data'
  | 'unmatched'
  | 'uncovered'
  | 'dropping out'
  | 'ended'
  | 'acknowledged'
  | 'closed'
  | 'site silent'
  | 'site unwatched'
  | 'site alert'
  | 'site alerts'
  | 'site fault'
  | 'node down'
  | 'automation fault'
  | 'disk'
  | 'readings dropped'
  | 'store unreachable'
  | 'group'
  | 'group silent'
  | 'group no data'
  | 'group probes failed'
  | 'group probes stopped'
  | 'group over'
  | 'visible part'
  | 'excursion'
  | 'overflow'
  | 'test';

/** These read the same for everyone: their text is their `summary`. */
type NoticeKind = 'notice' | 'downtime' | 'silence';

/** The subject is in the notification's `device`, `devices`, `count` and `metric`. Each kind sets the fields that it needs. */
export interface Facts extends Omit<Cause, 'breaches'> {
  kind: Kind | NoticeKind;
  /** What the subject's names stand for; devices by default. */
  noun?: 'site' | 'automation' | 'component' | undefined;
  isGroup?: boolean;
  /** The device that `values` belong to, in a notification about several. */
  device?: string;
  /** The label of the metric, or of the rule for a test or a silence. */
  label?: string | undefined;
  /** The inputs of each breached comparison, or the value that ended the alert. */
  values?: Value[][] | undefined;
  /** The condition with the device's attributes filled in. */
  when?: string | undefined;
  /** Whether the text quotes the condition, and whether the limits in `values` already imply it. */
  quotes?: 'needed' | 'implied' | undefined;
  /** The sensor has failed since it sent these values. */
  isLast?: boolean | undefined;
  /** Text from elsewhere, such as another site's alert. It is shown as it is. */
  text?: string | undefined;
  durationMs?: number | undefined;
  end?: End | undefined;
  noData?: NoDataCause | undefined;
  /** Metrics that a new sensor lacks or a rule does not read, attributes that a rule needs, or the devices of a collected message that keep dropping out. */
  names?: string[] | undefined;
  /** The bridge that all the devices report through. */
  bridge?: string | undefined;
  /** A hub's group of site alerts: the first few. */
  members?: [site: string, facts: Facts][];
  unlisted?: number;
  /** The alerts of the group that are still open. */
  remaining?: number;
  /** The group's sensors keep dropping out. */
  isDropout?: boolean | undefined;
  flap?: 'begun' | 'settled' | 'one' | 'many' | 'long' | 'steady' | undefined;
  /** The time for which a reminder's or an escalation's alert has gone unacknowledged. */
  waitedMs?: number | undefined;
  /** The values are those that fired the alert, and may be outdated. */
  isAsFired?: boolean;
  excursion?: { times: number; from: string; to: string; isOpen: boolean };
  downtime?: { isExact: boolean; isWholeSite: boolean };
  by?: string;
}

export type Notification = AlertNotification & { facts: Facts };
