import { useState } from 'preact/hooks';
import type { DeviceRow } from '../../../model/types.ts';
import { Field, type FieldProps } from '../../components/field.tsx';
import { SelectField } from '../../components/index.ts';
import { unitSystem } from '../../units.ts';
import { shownLimits, storedLimits, storedStates } from './limits.ts';
import { rowsFor, wordingOf } from './wording.ts';

type Option = readonly [value: string, label: string];

interface ConditionProps extends FieldProps {
  /** The condition's text, with its limits in the stored units rather than the viewer's. */
  value: string;
  onInput: (value: string) => void;
  placeholder: string;
  required?: boolean;
  rows: readonly DeviceRow[];
  devices: readonly string[] | undefined;
}

/** A text field for an alert condition, in the viewer's units. It blocks submission while a limit is invalid or lacks a required unit. */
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
    unitSystem() === 'us' && /^$|[<>]/.test(text) ? 'Write a limit with its unit, as in 40 °F or 40 F.' : field.hint;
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
