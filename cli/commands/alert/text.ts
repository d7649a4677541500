import { count, oneLine, table } from '../../../core/base/command/output.ts';
import { type AlertPreview, PREVIEW_DAYS } from '../../../core/operations/alerts.ts';
import {
  audienceOf,
  hasNoRecipient,
  recurrenceText,
  selectionText,
  targetText,
} from '../../../core/protocol/alerts/alert-selection.ts';
import type { AlertEvent, AlertRule, AlertsView, AlertTestResult } from '../../../core/protocol/index.ts';
import { span } from '../../../core/protocol/wording/automation-text.ts';
import { deliveryLines } from '../../views/alert-lines.ts';
import { shortened } from '../../views/value-rows.ts';

const ACTIVE_SHOWN_MAX = 50;

const time = (atMs: number): string => `${new Date(atMs).toISOString().slice(0, 19)}Z`;

function destinationsText(rule: AlertRule): string {
  return ['MQTT', ...audienceOf(rule, span)].join(', ');
}

function silenceLines({ name, silences, recurringSilences = [], timeZone }: AlertRule): string[] {
  return [...silences, ...recurringSilences].map((silence) => {
    const { by, reason } = silence;
    const when = 'between' in silence ? `${recurrenceText(silence)} (${timeZone})` : `until ${time(silence.untilMs)}`;
    return `${name} is silenced${targetText(silence)} ${when} by ${by}${reason ? `: ${oneLine(reason, 200)}` : '.'}`;
  });
}

export function ruleText(verb: string, rule: AlertRule): string {
  const { name, forMs, device, warnings } = rule;
  const { when, until, hysteresis } = { ...rule, ...rule.shown };
  const terms = [
    `${when}${forMs > 0 ? ` for ${span(forMs)}` : ''}`,
    ...(until ? [`until ${until}`] : []),
    ...(device === '*' ? [] : [`on ${selectionText(rule)}`]),
    ...(hysteresis ? [`with a hysteresis of ${hysteresis}`] : []),
  ];
  return [
    `${verb} the rule ${name}: ${terms.join(', ')}.`,
    `It notifies: ${destinationsText(rule)}.`,
    ...silenceLines(rule),
    ...warnings.map((warning) => `Warning: ${warning}`),
    !hasNoRecipient(rule) || rule.siteContact
      ? `Try it with \`lattice alert test ${name}\`.`
      : 'To reach a person, add a contact with `lattice alert contact add`.',
  ].join('\n');
}

export function listText({ rules, active, deliveries, away }: AlertsView): string {
  if (rules.length === 0) return 'There are no alert rules. See `lattice alert add --help`.';
  const byRule = Map.groupBy(active, ({ rule }) => rule);
  const stateOf = ({ name, isUnmatched }: AlertRule): string =>
    [
      ...Map.groupBy(byRule.get(name) ?? [], ({ state, isMissing }) =>
        state === 'pending' ? state : isMissing ? 'NO DATA' : 'FIRING',
      ),
    ]
      .map(([state, alerts]) => `${count(alerts.length)} ${state}`)
      .join(', ') || (isUnmatched ? 'nothing to watch' : 'ok');
  const ruleRows = rules.map((rule) => [
    rule.name,
    [rule.shown?.when ?? rule.when, rule.shown?.until ?? rule.until].filter(Boolean).join(' until '),
    span(rule.forMs),
    selectionText(rule),
    `${stateOf(rule)}${rule.isUnconfirmed ? ' (unconfirmed)' : ''}`,
    destinationsText(rule),
    rule.severity ?? '',
  ]);
  const activeRows = active
    .slice(0, ACTIVE_SHOWN_MAX)
    .map(
      ({
        rule,
        device,
        metric,
        state,
        isSilenced,
        isMissing,
        isFlapping,
        sinceMs,
        value,
        currentValue,
        ownWhen,
        ack,
      }) => [
        ...[
          rule,
          `${device} ${metric ?? ''}`.trim(),
          `${state}${isFlapping ? ` (${isMissing ? 'keeps dropping out' : 'flapping'})` : ''}${isSilenced ? ' (silenced)' : ''}`,
        ],
        ...[time(sinceMs), isMissing ? 'missing' : `${currentValue ?? value ?? ''}${ownWhen ? ` (${ownWhen})` : ''}`],
        ack
          ? `${time(ack.atMs)} ${ack.by ?? ''}${ack.comment ? `: ${oneLine(ack.comment, 200)}` : ''}${ack.untilMs ? ` (until ${time(ack.untilMs)})` : ''}`
          : '',
      ],
    );
  return [
    table(['RULE', 'WHEN', 'FOR', 'DEVICES', 'STATE', 'NOTIFIES', 'SEVERITY'], ruleRows),
    ...rules.flatMap((rule) => [
      ...silenceLines(rule),
      ...rule.warnings.map((each) => `Warning: ${rule.name}: ${each}`),
    ]),
    ...(active.length === 0
      ? []
      : ['', table(['RULE', 'DEVICE', 'STATE', 'SINCE', 'VALUE', 'ACKNOWLEDGED'], activeRows)]),
    ...(active.length > ACTIVE_SHOWN_MAX
      ? [`… and ${count(active.length - ACTIVE_SHOWN_MAX)} more; --json lists all.`]
      : []),
    '',
    ...(away ? [`Put away: ${oneLine(away.join(', '), 500)}`] : []),
    ...deliveryLines(deliveries),
  ].join('\n');
}

export function testText({ results }: AlertTestResult): string {
  const rows = results.map(({ destination, ok, reason }) => [destination, ok ? 'delivered' : `FAILED: ${reason}`]);
  return table(['DESTINATION', 'RESULT'], rows);
}

export function silenceText(rule: AlertRule): string {
  return silenceLines(rule).join('\n') || `${rule.name} is not silenced.`;
}

export function previewText({ firings, alarms, messages, reminders, days, sensors }: AlertPreview): string {
  const some = (number: number, noun: string): string => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
  const period = `the last ${PREVIEW_DAYS} days`;
  if (days === 0)
    return `${sensors === 0 ? 'No device matches the rule and reports its values' : `There are no readings from ${period}`}. Nothing was added.`;
  const rows = alarms
    .slice(-ACTIVE_SHOWN_MAX)
    .map(({ atMs, untilMs, device, metric, value, isEvent, isFlapping }) => [
      time(atMs),
      metric ? `${device}: ${metric}` : device,
      String(shortened(value) ?? '-'),
      (isEvent ? 'event' : untilMs ? time(untilMs) : 'still firing') + (isFlapping ? ' (flapping)' : ''),
    ]);
  const more = reminders > 0 ? `, and ${some(reminders, 'reminder')} if nobody acknowledges` : '';
  return [
    ...(firings > 0 ? [table(['FIRED', 'DEVICE', 'VALUE', 'ENDED'], rows), ''] : []),
    `In ${period}, on ${some(sensors, 'device')}, the rule would ${firings > 0 ? `have fired ${some(firings, 'time')}: ${some(messages, 'message')}${more}` : 'not have fired'}.`,
    ...(firings > rows.length ? [`The table has the last ${rows.length}.`] : []),
    ...(days < PREVIEW_DAYS ? [`There are readings for only ${days} of those days.`] : []),
    'Messages about missing data are not counted. Nothing was added.',
  ].join('\n');
}

export function historyText(events: AlertEvent[]): string {
  if (events.length === 0) return 'No alerts have fired.';
  const rows = events.map(({ atMs, rule, state, isSilenced, summary, ack, escalatedTo, isEvent }) => [
    ...[time(atMs), rule],
    ...[
      `${ack ? 'acknowledged' : escalatedTo ? `escalated to ${escalatedTo.join(', ')}` : isEvent ? 'occurred' : state}${isSilenced ? ' (silenced)' : ''}`,
      summary,
    ],
  ]);
  return table(['TIME', 'RULE', 'STATE', 'SUMMARY'], rows);
}
