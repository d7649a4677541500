import { METRICS } from '../../../../../core/protocol/metrics.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { SelectField, TextField } from '../../components/index.ts';

const QUANTITIES = [
  'temperature',
  'humidity',
  'co2',
  'moisture',
  'pressure',
  'illuminance',
  'power',
  'battery',
] as const;
const OPERATORS = [
  ['<', 'below'],
  ['<=', 'at or below'],
  ['>', 'above'],
  ['>=', 'at or above'],
  ['==', 'equal to'],
  ['!=', 'not equal to'],
] as const;
const COMPARISON = /^\s*(any \w+|"[^"]*"|[^\s<>=!"'()]+)\s*([<>]=?|[=!]=)\s*("[^"]*"?|[^\s()]*)\s*$/;

type Option = readonly [value: string, label: string];

/** Edits a condition that is one comparison. A longer one can only be edited as text. */
export function ComparisonPicker(props: {
  when: string;
  rows: readonly DeviceRow[];
  onChange: (when: string) => void;
}) {
  const { when, rows, onChange } = props;
  const match = COMPARISON.exec(when);
  const [, subject = 'any temperature', operator = '<', value = ''] = match ?? [];
  const isFormula = match === null && /\b(?:and|or|not)\b|[&|(]|\s[-+*/]\s/i.test(when);
  const metrics = rows.flatMap(({ values, labels }) =>
    Object.keys(values).map(
      (name): Option => [
        /[\s<>=!'()]/.test(name) ? `"${name}"` : name,
        labels && Object.hasOwn(labels, name) ? `${name} (${labels[name]})` : name,
      ],
    ),
  );
  const quantities = QUANTITIES.map((name): Option => [`any ${name}`, `Any ${METRICS[name].label.toLowerCase()}`]);
  const options = new Map([...quantities, ...metrics.sort(([a], [b]) => a.localeCompare(b))]);
  if (!options.has(subject)) options.set(subject, subject);
  if (isFormula) return null;
  return (
    <div class="field-row comparison">
      <SelectField
        label="Quantity or metric"
        value={subject}
        options={[...options]}
        onChange={(next) => onChange(`${next} ${operator} ${value}`)}
      />
      <SelectField<string>
        label="Operator"
        value={operator}
        options={OPERATORS}
        onChange={(next) => onChange(`${subject} ${next} ${value}`)}
      />
      <TextField
        label="Value"
        value={value}
        onInput={(next) =>
          onChange(`${subject} ${operator} ${next.replace(/^[^"]+/, (bare) => bare.replace(/[\s()]/g, ''))}`)
        }
      />
    </div>
  );
}

/** A menu whose choice is added to a list. */
export function AddPicker(props: { label: string; options: readonly Option[]; onAdd: (value: string) => void }) {
  const options = [['', props.options.length === 0 ? 'None' : 'Choose…'] as const, ...props.options];
  return (
    <SelectField label={props.label} value="" options={options} onChange={(value) => value && props.onAdd(value)} />
  );
}

/** A checkbox for each of `all`. */
export function Checklist(props: {
  label: string;
  all: readonly string[];
  checked: readonly string[];
  onChange: (checked: string[]) => void;
}) {
  const { label, all, checked, onChange } = props;
  if (all.length === 0) return null;
  const toggle = (item: string): void =>
    onChange(checked.includes(item) ? checked.filter((each) => each !== item) : [...checked, item]);
  return (
    <fieldset class="checklist">
      <legend>{label}</legend>
      {all.map((item) => (
        <label key={item}>
          <input type="checkbox" checked={checked.includes(item)} onChange={() => toggle(item)} /> {item}
        </label>
      ))}
    </fieldset>
  );
}
