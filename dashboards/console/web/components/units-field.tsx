import type { UnitSystem } from '../../../../core/protocol/units/display.ts';
import { SelectField } from './field.tsx';

const SYSTEMS = [
  ['metric', 'Metric (°C, mm, litres)'],
  ['us', 'US (°F, inches, gallons)'],
] as const;

/** `unset` labels the option of making no choice, which is null. */
export function UnitsField(props: {
  hint: string;
  unset?: string;
  value: UnitSystem | null | undefined;
  onChange: (units: UnitSystem | null) => void;
}) {
  const { hint, unset, value, onChange } = props;
  const options = unset ? [['', unset] as const, ...SYSTEMS] : SYSTEMS;
  const choose = (units: UnitSystem | ''): void => onChange(units || null);
  return <SelectField label="Units" hint={hint} options={options} value={value ?? ''} onChange={choose} />;
}
