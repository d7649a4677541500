import { useMemo, useState } from 'preact/hooks';
import { COMPARISON, RELATIONS, stateIndex, unquoted, type Wording } from '../../../../../core/units/conditions.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { Field, type FieldProps } from '../../components/field.tsx';
import { Picker, SelectField, TextField } from '../../components/index.ts';
import { numberOf } from '../../input.ts';
import { unitSystem } from '../../units.ts';
import { shownLimits, storedLimits, storedStates } from './limits.ts';
import { rowsFor, wordingOf } from './wording.ts';

const QUANTITIES = ['temperature', 'humidity', 'co2', 'moisture', 'pressure', 'illuminance', 'power', 'battery'];
const OPERATORS = Object.entries(RELATIONS).map(([sign, words]) => [sign, `is ${words}`] as const);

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
  const { unit, words } = wordingOf(unquoted(subject), rows);
  // The condition is in stored units. What was typed stays visible while it stands for the same value.
  const [typed, setTyped] = useState<{ text: string; key: string; error: string | undefined }>();
  const keyOf = (stored: string): string => `${stored} ${unit.show(1)}`;
  const own = typed?.key === keyOf(value) ? typed : undefined;
  const shown = value !== '' && Number.isFinite(+value) ? unit.field(+value) : undefined;
  const options = useMemo(() => {
    const metrics = [...new Set(rows.flatMap(({ values }) => Object.keys(values)))].sort();
    const quoted = metrics.map((name) => (/[\s<>=!'`()@+*^]/.test(name) ? `"${name}"` : name));
    const subjects = [...QUANTITIES.map((name) => `any ${name}`), ...quoted];
    return subjects.map((each): Option => [each, wordingOf(unquoted(each), rows).label]);
  }, [rows]);
  const choose = (next: string): void => {
    const chosen = wordingOf(unquoted(next), rows);
    const kept = words || chosen.words ? '' : shown === undefined ? value : chosen.unit.store(shown);
    onChange(`${next} ${chosen.words ? '==' : words ? '<' : operator} ${kept}`);
  };
  const type = (text: string): void => {
    const { stored, error } = limitOf(text, operator, unit);
    setTyped({ text, key: keyOf(stored), error });
    onChange(`${subject} ${operator} ${stored}`);
  };
  if (match === null && /\b(?:and|or|not)\b|[&|(@+*^`]|\s[-/]\s/i.test(when)) return null;
  return (
    <div class="field-row comparison">
      <Picker label="Quantity or metric" value={subject} options={options} onChange={choose} />
      <SelectField
        label="Operator"
        value={operator}
        options={OPERATORS}
        onChange={(next) => onChange(`${subject} ${next} ${value}`)}
      />
      {words && !/[<>]/.test(operator) ? (
        <Picker
          label="Value"
          value={['false', 'true'][stateIndex(value)] ?? ''}
          options={words.map((word, at) => [String(at === 1), word])}
          onChange={type}
        />
      ) : (
        <TextField
          label="Value"
          hint={unit.symbol || (unitSystem() === 'us' && 'In the stored unit, not converted')}
          error={own?.error}
          value={own?.text ?? String(shown ?? value)}
          onInput={type}
        />
      )}
    </div>
  );
}

function limitOf(text: string, operator: string, unit: Wording['unit']): { stored: string; error?: string } {
  try {
    return { stored: /^\s*[-−]?$/.test(text) ? '' : String(unit.store(numberOf('Value', text, unit.symbol))) };
  } catch (error) {
    if (/[<>]/.test(operator) || unit.symbol) return { stored: '', error: (error as Error).message };
    return { stored: /^\w+$/.test(text) ? text : `"${unquoted(text)}"` };
  }
}

interface ConditionProps extends FieldProps {
  /** In the stored units. */
  value: string;
  onInput: (value: string) => void;
  placeholder: string;
  required?: boolean;
  rows: readonly DeviceRow[];
  devices: readonly string[] | undefined;
}

/** A written condition in the viewer's units. Its form cannot be submitted while a limit is ambiguous. */
export function ConditionField({ value, onInput, placeholder, required, rows, devices, ...field }: ConditionProps) {
  const unitOf = (metric: string, device?: string) =>
    wordingOf(metric, rowsFor(device ? [device] : devices, rows)).unit;
  const wordsOf = (metric: string, device?: string) => {
    const covered = rowsFor(device ? [device] : devices, rows);
    const isText = covered.some(({ values }) => typeof values[metric] === 'string');
    return (!isText && wordingOf(metric, covered).words) || [];
  };
  const read = (text: string): { stored: string; error?: string } => {
    try {
      return { stored: storedStates(storedLimits(text, unitOf), wordsOf) };
    } catch (error) {
      return { stored: '', error: (error as Error).message };
    }
  };
  const [typed, setTyped] = useState('');
  const text = read(typed).stored === value ? typed : shownLimits(value, unitOf);
  const { error } = read(text);
  const hint =
    unitSystem() === 'us' && /^$|[<>]/.test(text)
      ? 'Write 40 °F or 40 F. Numbers in arithmetic are metric.'
      : field.hint;
  return (
    <Field {...field} hint={hint} error={error}>
      {(control) => (
        <input
          {...{ ...control, required, value: text, placeholder: shownLimits(placeholder, unitOf) }}
          autocapitalize="none"
          spellcheck={false}
          ref={(input) => input?.setCustomValidity(error ?? '')}
          onInput={({ currentTarget }) => {
            setTyped(currentTarget.value);
            onInput(read(currentTarget.value).stored);
          }}
        />
      )}
    </Field>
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
