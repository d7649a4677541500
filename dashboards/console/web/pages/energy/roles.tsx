import { useState } from 'preact/hooks';
import { unitFactor } from '../../../../../core/history/costs/prices.ts';
import {
  ancestorsOf,
  type Meter,
  type MeterKey,
  meterId,
  meterKeyOf,
  NESTING_ROLES,
  ROLE_UNITS,
  ROLES,
  type Role,
} from '../../../../../core/history/energy/meters.ts';
import { METERS } from '../../../../../core/operations/energy.ts';
import { displayUnit } from '../../../../../core/units/display.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { Card, Empty, FormDialog, labelIn, Picker, Table } from '../../components/index.ts';
import { unitIn } from '../../units.ts';

const LABELS = {
  grid: 'From the grid',
  export: 'Export to the grid',
  solar: 'Solar',
  charge: 'Into the battery',
  discharge: 'From the battery',
  consumer: 'Consumer',
  water: 'Water',
  gas: 'Gas',
};
/** Patterns for guessing a meter's role from its name. The first role that matches and suits the meter's unit is suggested. */
const HINTS = {
  gas: /\bgas/i,
  discharge: /discharg|batter.*\b(?:out|export)/i,
  charge: /batter/i,
  export: /export|return|feed.?in/i,
  solar: /solar|\bpv|inverter|yield/i,
  grid: /grid|\bmain|import|utility/i,
  consumer: /^/,
  water: /^/,
};

type Choice = MeterKey & Partial<Meter> & { suggested?: Role };

interface Props {
  meters: Meter[];
  rows: DeviceRow[];
  nameOf(meter: MeterKey): string;
  onChange(): void;
}

/** A device's counters of energy or volume. */
export function countersOf(row: DeviceRow): Choice[] {
  return orderMetrics(row).flatMap(({ metric, kind }) => {
    if (kind !== 'counter') return [];
    const { symbol } = displayUnit('metric', metric, unitIn(row, metric));
    const names = `${row.id} ${row.name} ${labelIn(row, metric)}`.replaceAll('_', ' ');
    const suggested = (Object.keys(HINTS) as Role[]).find(
      (role) => HINTS[role].test(names) && ROLE_UNITS[role].some((unit) => unitFactor(symbol, unit)),
    );
    return suggested ? { device: row.id, metric, suggested } : [];
  });
}

export function Roles({ meters, rows, nameOf, onChange }: Props) {
  const [edited, edit] = useState<Choice>();
  const all = new Map<string, Choice>([...rows.flatMap(countersOf), ...meters].map((each) => [meterId(each), each]));
  const roleText = ({ role, parent }: Choice) =>
    role ? LABELS[role] + (parent ? `, behind ${nameOf(parent)}` : '') : 'Not counted';
  const action = (meter: Choice) => (
    <button type="button" class="quiet" onClick={() => edit(meter)}>
      {meter.role ? 'Change' : 'Assign'}
    </button>
  );
  const columns = [
    { label: 'Meter', cell: nameOf },
    { label: 'Role', cell: roleText },
    { label: 'Actions', cell: action, class: 'row-actions' },
  ];
  const empty = <Empty title="No device has a counter with a unit such as kWh, L or m³." />;
  return (
    <Card title="Meters">
      <Table label="Meters" columns={columns} rows={[...all.values()]} rowKey={meterId} pageSize={20} empty={empty} />
      {edited && (
        <RoleDialog
          meter={edited}
          meters={meters}
          nameOf={nameOf}
          onChange={onChange}
          onClose={() => edit(undefined)}
        />
      )}
    </Card>
  );
}

function RoleDialog({
  meter,
  meters,
  nameOf,
  onChange,
  onClose,
}: Omit<Props, 'rows'> & { meter: Choice; onClose(): void }) {
  const [{ role, parent }, set] = useState({
    role: String(meter.role ?? meter.suggested),
    parent: meter.parent ? meterId(meter.parent) : '',
  });
  const parents = meters
    .filter((each) => each.role === role && ![each, ...ancestorsOf(each, meters)].map(meterId).includes(meterId(meter)))
    .map((each) => [meterId(each), nameOf(each)] as const);
  const save = async (): Promise<void> => {
    const key = { device: meter.device, metric: meter.metric };
    if (role)
      await gateway(METERS.set, {
        body: { ...key, role: role as Role, parent: parent ? meterKeyOf(parent) : undefined },
      });
    else if (meter.role) await gateway(METERS.remove, { body: key });
    onChange();
  };
  return (
    <FormDialog title={`What does ${nameOf(meter)} measure?`} submitLabel="Save" onSubmit={save} onClose={onClose}>
      <Picker
        label="Role"
        hint={role === meter.suggested && 'Suggested by its name and unit.'}
        value={role}
        options={[...ROLES.map((each) => [each, LABELS[each]] as const), ['', 'Not counted']]}
        onChange={(role) => set({ role, parent: '' })}
      />
      {NESTING_ROLES.includes(role) && parents.length > 0 && (
        <Picker
          label="Behind"
          hint="If another meter also counts this use, choose it, so that the use is counted once."
          value={parent}
          options={[['', role === 'consumer' ? 'Only the grid meter' : 'No other meter'], ...parents]}
          onChange={(parent) => set({ role, parent })}
        />
      )}
    </FormDialog>
  );
}
