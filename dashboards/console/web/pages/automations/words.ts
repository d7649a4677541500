import { DAYS } from '../../../../../core/protocol/automations/automation-runs.ts';
import type { Automation } from '../../../../../core/protocol/automations/automations.ts';
import { amountIn, asWritten, RELATIONS } from '../../../../../core/protocol/units/conditions.ts';
import { triggerText } from '../../../../../core/protocol/wording/automation-text.ts';
import { outputText, stateWord } from '../../../../../core/protocol/wording/words.ts';
import { labelIn, unitSystem } from '../../units.ts';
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
  return `${start} at ${form.time || '…'} every ${each} for ${form.durationMs || '…'}${more}${row ? `, unless ${condition}${margin}` : ''}`;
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
