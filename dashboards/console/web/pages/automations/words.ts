import { DAYS } from '../../../../../core/protocol/automations/automation-runs.ts';
import type { Automation } from '../../../../../core/protocol/automations/automations.ts';
import { faultsText, type Lookup, triggerText } from '../../../../../core/protocol/wording/automation-text.ts';
import { plainReason } from '../../../../../core/protocol/wording/released-sentences.ts';
import { outputText, stateWord } from '../../../../../core/protocol/wording/words.ts';
import { amountIn, asWritten, RELATIONS } from '../../../../../core/units/conditions.ts';
import type { DeviceList, Problem } from '../../../model/types.ts';
import { labelIn } from '../../components/index.ts';
import { plainText } from '../../errors.ts';
import { withUnit } from '../../format.ts';
import { useApi } from '../../hooks.ts';
import { unitIn, unitSystem } from '../../units.ts';
import * as alerts from '../alerts/wording.ts';
import { type Form, formOf, isStateTest, offTest, type Rows, sensorOf } from './form.ts';

export const TESTS: Record<string, string> = { ...RELATIONS, '==': 'equal to' };

export function testText(test: string, { metric, states }: ReturnType<typeof sensorOf>): string {
  return TESTS[test] ?? stateWord(metric, test === '== true', states);
}

/** The display text for a switch, whose `name` has the form DEVICE:OUTPUT, such as `pi:pump`. */
export function switchText(name: string, rows: Rows): string {
  const [sensor = '', output = ''] = name.split(/:(.*)/);
  const { row } = sensorOf({ sensor }, rows);
  return outputText(row?.name ?? sensor, labelIn(row, output));
}

/** Rewrites a gateway message about an automation for display, with labels in place of names and values in the viewer's units. */
export const reworded = (text: string, rows: Rows): string => plainText(plainReason(text, lookupIn(rows)));

/** Shows a site problem. An automation's faults are worded with labels, for which it loads only the devices that they name. */
export function ProblemText({ text, faults = [] }: Pick<Problem, 'text' | 'faults'>) {
  const ids = new Set<string>();
  faultsText(faults, (device) => void ids.add(device));
  const rows =
    useApi<DeviceList>(ids.size > 0 ? `/api/devices?ids=${encodeURIComponent([...ids].join())}` : undefined).data
      ?.rows ?? [];
  return faults.length > 0 ? faultsText(faults, lookupIn(rows)).replace(/\.?$/, '.') : text;
}

function lookupIn(rows: Rows): Lookup {
  return (sensor, metric) => {
    const { row, states } = sensorOf({ sensor, metric }, rows);
    const text = (value: number | boolean) => withUnit(metric, value, unitIn(row, metric), states);
    return row && { name: row.name, label: labelIn(row, metric), text };
  };
}

/**
 * Describes the rule in a sentence, such as "Turn Fan 1 on when Temperature at Greenhouse is above 30 °C and off below 27 °C". Does not
 * support the form kind `custom`.
 */
export function sentenceOf(form: Form, rows: Rows): string {
  const { kind, test, days } = form;
  const sensor = sensorOf(form, rows);
  const { row, metric, unit } = sensor;
  const amount = (text = ''): string => `${text.replace(unit.symbol, '').trim() || '…'} ${unit.symbol}`.trimEnd();
  const start = `Turn ${switchText(form.switch || '…', rows)} on`;
  const subject = row ? `${labelIn(row, metric)} at ${row.name}` : '…';
  const condition = `${subject} is ${testText(test, sensor)}${isStateTest(test) ? '' : ` ${amount(form.limit)}`}`;
  if (kind === 'thermostat')
    return `${start} when ${condition} and off ${TESTS[offTest(test)]} ${amount(form.offLimit)}`;
  const margin = form.hysteresis && form.hysteresis !== '0' ? `, with a margin of ${amount(form.hysteresis)}` : '';
  if (kind === 'follow') return `${start} while ${condition}${margin}`;
  const each = days.length === DAYS.length ? 'day' : DAYS.filter((day) => days.includes(day)).join(', ');
  const more = form.more.map(({ time, durationMs }) => ` and at ${time || '…'} for ${durationMs || '…'}`).join('');
  return `${start} at ${form.time} every ${each} for ${form.durationMs || '…'}${more}${row ? `, unless ${condition}${margin}` : ''}`;
}

export function ruleText(rule: Automation, rows: Rows): string {
  const form = formOf(rule, rows);
  if (form.kind === 'custom') {
    const sensors = alerts.rowsFor(rule.devices, rows);
    const [when, until] = [rule.when, rule.until].map(
      (text) => text && (alerts.sentenceOf(text, sensors) ?? asWritten(text, unitSystem())),
    );
    const devices = rule.devices.map((sensor) => sensorOf({ sensor }, rows).row?.name ?? sensor);
    const margin = rule.hysteresis && amountIn(alerts.marginUnitOf(rule.when ?? '', sensors), rule.hysteresis);
    const start = rule.switch ? `Turn ${switchText(rule.switch, rows)} on` : 'Active';
    return `${start} ${triggerText({ ...rule, when, until, devices, hysteresis: 0 })}${margin ? `, with a margin of ${margin}` : ''}`;
  }
  const limits = triggerText({ ...rule, when: '', until: '', cron: '', hysteresis: 0 });
  return `${sentenceOf(form, rows)}${limits && ` (${limits})`}`;
}
