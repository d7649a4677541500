import { triggerText } from '../../../../../core/protocol/automation-text.ts';
import type { Automation } from '../../../../../core/protocol/automations.ts';
import { stateWord } from '../../../../../core/protocol/words.ts';
import { RELATIONS } from '../../../../../core/units/conditions.ts';
import { labelIn } from '../../components/index.ts';
import { plainText } from '../../errors.ts';
import { withUnit } from '../../format.ts';
import { unitIn } from '../../units.ts';
import * as alerts from '../alerts/wording.ts';
import { DAYS, type Form, formOf, isStateTest, offTest, type Rows, sensorOf } from './form.ts';

export const TESTS: Record<string, string> = { ...RELATIONS, '==': 'equal to' };

export function testText(test: string, { metric, states }: ReturnType<typeof sensorOf>): string {
  return TESTS[test] ?? stateWord(metric, test === '== true', states);
}

/** The label of DEVICE:OUTPUT. */
export function switchText(name: string, rows: Rows): string {
  const [sensor, output = ''] = name.split(/:(.*)/);
  const { row } = sensorOf({ sensor }, rows);
  const isMain = /^(relay|state|)$/.test(output) && !row?.labels?.[output];
  return `${row?.name ?? sensor}${isMain ? '' : ` (${labelIn(row, output)})`}`;
}

/** Puts labels and the viewer's units into a reason or a warning of the gateway. */
export function reworded(text: string, rows: Rows): string {
  const reading = (all: string, metric: string, sensor: string, value?: string): string => {
    const { row, states } = sensorOf({ sensor, metric }, rows);
    const shown = value ? ` is ${withUnit(metric, JSON.parse(value), unitIn(row, metric), states)}` : '';
    return row ? `${labelIn(row, metric)} at ${row.name}${shown}` : all;
  };
  const advice = text
    .replace(/run `lattice automation resume [^`]+`/g, 'press Resume on the Automations page')
    .replace('Add it again with --replace', 'Edit and save it');
  return plainText(advice)
    .replace(/([\w.-]+):[\w.:-]*\w/g, (all, device) =>
      rows.some(({ id }) => id === device) ? switchText(all, rows) : all,
    )
    .replace(/([\w.:-]+)@([\w.-]*\w)(?: is (true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?)(?=[,)]))?/g, reading);
}

/** Such as "Turn Fan 1 on when Temperature at Greenhouse is above 30 °C and off below 27 °C". Not for a custom form. */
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
  return `${start} at ${form.time} every ${each} for ${form.durationMs || '…'}${row ? `, unless ${condition}${margin}` : ''}`;
}

export function ruleText(rule: Automation, rows: Rows): string {
  const form = formOf(rule, rows);
  if (form.kind === 'custom') {
    const sensors = alerts.rowsFor(rule.devices, rows);
    const [when, until] = [rule.when, rule.until].map((text) => text && (alerts.sentenceOf(text, sensors) ?? text));
    const devices = rule.devices.map((sensor) => sensorOf({ sensor }, rows).row?.name ?? sensor);
    const hysteresis = rule.hysteresis && alerts.marginUnitOf(rule.when ?? '', sensors).field(rule.hysteresis);
    const start = rule.switch ? `Turn ${switchText(rule.switch, rows)} on` : 'Active';
    return `${start} ${triggerText({ ...rule, when, until, devices, hysteresis })}`;
  }
  const limits = triggerText({ ...rule, when: '', until: '', cron: '', hysteresis: 0 });
  return `${sentenceOf(form, rows)}${limits && ` (${limits})`}`;
}
