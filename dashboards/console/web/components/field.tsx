import type { ComponentChildren } from 'preact';
import { useContext, useId, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import type { FieldName } from '../errors.ts';
import { FormContext } from './form.tsx';

export interface FieldProps extends FieldName {
  hint?: ComponentChildren;
  error?: string | undefined;
}

interface ControlProps {
  id: string;
  'aria-describedby': string | undefined;
  'aria-invalid': boolean;
}

type Options<Value> = readonly (readonly [value: Value, label: ComponentChildren])[];

/** Wraps a control with a label, hint and error. The control must accept the given props. */
export function Field(props: FieldProps & { children: (control: ControlProps) => ComponentChildren }) {
  const { label, name, hint, children } = props;
  const id = useId();
  const { fields, fault } = useContext(FormContext);
  const self = useMemo(() => ({ label, name }), [label, name]);
  const [corrected, setCorrected] = useState<Error>();
  const own = fault?.field === self && fault.error !== corrected ? fault : undefined;
  useLayoutEffect(() => {
    fields?.add(self);
    return () => void fields?.delete(self);
  }, [self]);
  useLayoutEffect(() => {
    const control = own && document.getElementById(id);
    control?.closest('details')?.setAttribute('open', '');
    control?.focus();
  }, [own?.error]);
  const error = props.error ?? own?.text;
  const note = error ?? hint;
  return (
    <div class="field" onInput={() => setCorrected(fault?.error)}>
      <label for={id}>{label}</label>
      {children({ id, 'aria-describedby': note ? `${id}-note` : undefined, 'aria-invalid': error !== undefined })}
      {note && (
        <p id={`${id}-note`} class={error === undefined ? 'hint' : 'field-error'} role={own && 'alert'}>
          {error?.includes('\n') ? <span class="lines">{error}</span> : note}
        </p>
      )}
    </div>
  );
}

interface TextFieldProps extends FieldProps {
  value: string;
  onInput: (value: string) => void;
  type?: 'date' | 'datetime-local' | 'time' | 'password';
  /** `new-password` keeps the browser from filling in the console's own password. */
  autocomplete?: 'new-password';
  placeholder?: string;
  required?: boolean;
  maxLength?: number;
  /** Renders a text area instead. */
  rows?: number;
}

export function TextField({ label, name, hint, error, onInput, rows, ...rest }: TextFieldProps) {
  const shared = {
    autocomplete: 'off',
    ...rest,
    autocapitalize: 'none',
    spellcheck: false,
    onInput: (event: { currentTarget: { value: string } }) => onInput(event.currentTarget.value),
  } as const;
  return (
    <Field label={label} name={name} hint={hint} error={error}>
      {(control) =>
        rows === undefined ? <input {...control} {...shared} /> : <textarea {...control} {...shared} rows={rows} />
      }
    </Field>
  );
}

export function SelectField<Value extends string>(
  props: FieldProps & { required?: boolean; value: Value; options: Options<Value>; onChange: (value: Value) => void },
) {
  const { value, options, onChange, required, ...field } = props;
  return (
    <Field {...field}>
      {(control) => (
        <select
          {...control}
          required={required}
          value={value}
          onChange={(event) => onChange(event.currentTarget.value as Value)}
        >
          {options.map(([option, label]) => (
            <option key={option} value={option}>
              {label}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

export function Segmented<Value extends string | number>(props: {
  label: string;
  value: Value | undefined;
  options: Options<Value>;
  onChange: (value: Value) => void;
}) {
  return (
    <fieldset class="filters" aria-label={props.label}>
      {props.options.map(([value, label]) => (
        <button key={value} type="button" aria-pressed={value === props.value} onClick={() => props.onChange(value)}>
          {label}
        </button>
      ))}
    </fieldset>
  );
}
