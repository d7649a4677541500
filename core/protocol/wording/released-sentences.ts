import type { ErrorFacts } from '../../errors/index.ts';
import type { AlertNotification } from '../alerts/alert-rules.ts';
import type { Lookup } from './automation-text.ts';
import { outputText } from './words.ts';

/*
 * Reads the sentences of alerts, problems and automations up to release 0.5.0, and of errors up to 0.6.0. They have no facts, and are still
 * stored, or sent during an upgrade. The patterns match those releases, so they do not follow changes of wording.
 */

const READING = /([\w.:-]+)@([\w.-]*\w)(?: is (true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?)(?=[,)]|$))?/g;

/** Whether an automation's `reason` says that it is locked out or stopped. */
export const isHaltedReason = (reason: string): boolean => /^(locked|stopped)/.test(reason);

/** The HTTP status in the reason why a heartbeat failed. */
export const httpStatusIn = (failure = ''): number | undefined =>
  Number(/^HTTP (\d{3})/.exec(failure)?.[1]) || undefined;

/**
 * Rewords an automation's reason, problem or warning for console users. Labels replace device and metric names, and advice refers to the
 * console's buttons instead of CLI commands.
 */
export function plainReason(text: string, lookup: Lookup): string {
  return text
    .replace(/^the condition (?:holds|does not hold) \((.+)\)$/, '$1')
    .replace('the condition holds', 'the readings call for it')
    .replace('the condition does not hold', 'not needed now')
    .replace('the condition is pending', 'waiting for its delay')
    .replace(/run `lattice automation resume [^`]+`/g, 'press Resume on the Automations page')
    .replace('Add it again with --replace', 'Edit and save it')
    .replace(/([\w.-]+):([\w.:-]*\w)/g, (all, device, output) => {
      const found = lookup(device, output);
      return found ? outputText(found.name, found.label) : all;
    })
    .replace(READING, (all, metric, device, value) => {
      const found = lookup(device, metric);
      const shown = value ? ` is ${found?.text?.(JSON.parse(value)) ?? value}` : '';
      return found ? `${found.label} at ${found.name}${shown}` : all;
    });
}

/** The facts in a `node down` alert's detail, such as "pi-2 is down (broker-2 is unreachable). The gateways have lost their quorum". */
export function nodeDownFacts(
  detail: string,
  isSite: boolean,
): { machine?: string; faults: ('quorum' | 'unsaved' | 'single copy')[] } {
  const causes = detail.split('. ').slice(isSite ? 0 : 1);
  const faults = causes.map((cause) =>
    cause.includes('lost their quorum') ? 'quorum' : cause.includes(' with one copy') ? 'single copy' : 'unsaved',
  );
  return isSite ? { faults } : { machine: detail.split(' ')[0] as string, faults };
}

type Summarized = Pick<AlertNotification, 'summary' | 'device' | 'label' | 'unit'>;

/** Whether a group's recovery says that others of the group are still firing. */
export const isPartlyOver = ({ summary }: Summarized): boolean => /; \d+ still firing$/.test(summary);

/** An alert's summary with another name for its device. */
export const withSubject = ({ summary, device, label }: Summarized, name: string): string =>
  label === undefined ? summary.replace(/^[\w.-]+/, (word) => (word === device ? name : word)) : summary;

/**
 * Rewords the summary of an alert about one metric, such as "barn: Temperature is 9 °C, above 8 °C". `shown` formats a value of that
 * metric. Other values keep their stored units.
 */
export function plainSummary(sent: Summarized, name: string, shown: (value: number | boolean) => string): string {
  const [summary, unit] = [withSubject(sent, name), sent.unit ? ` ${sent.unit}` : ''];
  const start = summary.indexOf(': ', (sent.label ?? name).length) + 1;
  const value = /(?<= (?:is|at|above|below|not) )(-?\d+(?:\.\d+)?|true|false)( [^\s,;)]*[^\s,;).])?(?=$|[,;.)]| \()/g;
  const values = summary
    .slice(start)
    .replace(value, (all, raw, symbol = '') => (symbol === unit ? shown(/\d/.test(raw) ? +raw : raw === 'true') : all));
  return summary.slice(0, start) + values;
}

/** The days of retention in the `detail` of a retention job that 0.2.0 ran. */
export function retentionDaysIn(detail: string): number | undefined {
  const days = /^readings are kept for ([\d.]+) days/.exec(detail)?.[1];
  return days === undefined ? undefined : Number(days);
}

/** Whether a site's alert, as its hub receives it, marks its value as old. */
export const saysAsFired = (text: string): boolean => text.endsWith('(when the alert fired)');

/** Whether a site's problem is that its readings differ from the hub's. */
export const saysDiffers = (text: string): boolean => text.startsWith('The site and its hub have different readings');

/** The part of a problem's `reason` that stays the same while the problem lasts. Digits within a name are kept, as is a leading `NAME:`. */
export const withoutFigures = (reason: string): string =>
  reason.replace(/(?<![\w.-])(?!^[^\s:]+:)\d[\d.]*(?: ?(?:m?s|min|h|d|[KMG]i?B|(?:second|minute|hour|day)s?)\b)?/g, '');

/** The `cause` in the `reason` why a gateway is out of the cluster. */
export const consensusCauseIn = (reason: string): string =>
  /\b(EROFS|EIO)\b/.test(reason) ? 'disk' : /rolled back/.test(reason) ? 'rollback' : 'other';

const SCHEMA_FAULTS = [/^✖ (?<text>.+)\n +→ at (?<key>\w+)/, /^(?<key>[\w ]+)[\w.]*: (?<text>.+?)(?:; \w+: .*)?$/];

/** The facts in an error's message: the first fault of an invalid request, or a syntax error in a formula. */
export function errorFactsIn(message: string): ErrorFacts {
  const { key, text = '' } = SCHEMA_FAULTS.map((format) => format.exec(message)).find(Boolean)?.groups ?? {};
  const fault = text
    .replace(/^Too \w+: expected \w+ to/, 'must')
    .replace('>=', 'at least ')
    .replace('<=', 'at most ');
  return key ? { fields: [key], values: { fault } } : { fields: /\^\n/.test(message) ? ['formula'] : [] };
}
