import { isKnownLimit } from '../../../../../core/protocol/liveness/words.ts';
import { COMPARISON, trendOf, unquoted } from '../../../../../core/protocol/units/conditions.ts';
import { OUTPUT, orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { rowsFor, sentenceOf, wordingOf } from './wording.ts';

/* Suggests what a new alert rule is about, and its label. A setting that the user leaves alone gets the gateway's default. */

export const SILENT = 'silent';

const FAST: Record<string, string> = { rise: 'rising fast', fall: 'falling fast', move: 'changing fast' };

export const subjectFor = (metric: string): string => (/^-|[\s<>=!'`()@+*^&|?]/.test(metric) ? `"${metric}"` : metric);

/** The sensor to preselect: the only device, or else the only one that is not simulated, or else the only one that is not a plug or meter. */
export function obviousSensor(rows: readonly DeviceRow[]): string | undefined {
  const devices = rows.filter(({ isHub, isAway }) => !isHub && !isAway);
  const real = devices.filter(({ isSimulated }) => !isSimulated);
  const sensors = real.filter(
    (row) => !orderMetrics(row).some(({ metric, kind }) => OUTPUT.test(metric) || kind === 'counter'),
  );
  return [devices, real, sensors].find(({ length }) => length === 1)?.[0]?.id;
}

/** The metric to preselect for a device. A device that has not reported yet is assumed to be a thermometer. */
export function mainSubject(row: DeviceRow | undefined): string {
  const main = row ? orderMetrics(row).filter(({ group }) => group === 'main') : [];
  const readings = main.filter(({ metric }) => !OUTPUT.test(metric));
  const first = readings.find(({ kind }) => kind === 'state') ?? readings[0] ?? main[0];
  return first ? subjectFor(first.metric) : 'any temperature';
}

/** The initial condition for a metric: for a two-state sensor, its alarming state; otherwise a comparison with an empty limit. */
export function firstCondition(subject: string, rows: readonly DeviceRow[]): string {
  const { words } = wordingOf(unquoted(subject), rows);
  if (words) return `${subject} == ${!/^(?:open|unlocked|unplugged|disconnected)$/i.test(words[0]!)}`;
  return `${subject} ${rows.some(({ values }) => typeof values[unquoted(subject)] === 'string') ? '==' : '>'} `;
}

/** The device with the longest known silence limit. */
export function slowestOf(rows: readonly DeviceRow[]): DeviceRow | undefined {
  const limitMs = ({ silence, isAway }: DeviceRow): number => (isKnownLimit(silence) && !isAway ? silence.limitMs : 0);
  return rows.filter(limitMs).sort((a, b) => limitMs(b) - limitMs(a))[0];
}

/** Suggests a rule's label, such as "Cold room is too warm". The label omits the limit, which may be edited or shown in other units. */
export function labelFor(when: string, devices: readonly string[], rows: readonly DeviceRow[]): string | undefined {
  const name = rows.find(({ id }) => id === devices.join())?.name.slice(0, 50);
  if (when === SILENT) return name && `${name} is not reporting`;
  const trend = trendOf(when);
  const [, subject, operator = ''] = trend
    ? [when, trend.subject, trend.kind === 'meanBelow' ? '<' : '>']
    : (COMPARISON.exec(when) ?? []);
  if (subject === undefined) return undefined;
  const [metric, covered] = [unquoted(subject).replace(/^any /, ''), rowsFor(devices, rows)];
  const [low, high] = name && metric === 'temperature' ? ['cold', 'warm'] : ['low', 'high'];
  const fault = (trend && FAST[trend.kind]) ?? `too ${operator.startsWith('>') ? high : low}`;
  const text = /[<>]/.test(operator) ? `${wordingOf(metric, covered).label} is ${fault}` : sentenceOf(when, covered);
  if (!name || !text) return text;
  const plain = /^(?:Temperature|Contact|Water leak)( is (?:too \w+|open|closed|wet))$/.exec(text)?.[1];
  return plain ? name + plain : `${name}: ${text}`;
}

export function unusedLabel(label: string, taken: readonly string[]): string {
  let free = label;
  for (let copy = 2; taken.includes(free); copy++) free = `${label} (${copy})`;
  return free;
}
