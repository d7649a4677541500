import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { suggestedRole, suitsRole, unitsOfRole } from '../../../../../core/history/energy/candidates.ts';
import { retiredText } from '../../../../../core/history/energy/text.ts';
import {
  ancestorsOf,
  KW_PER_UNIT,
  type Meter,
  type MeterKey,
  meterId,
  meterKeyOf,
  NESTING_ROLES,
  ROLES,
  type Role,
} from '../../../../../core/history/meters.ts';
import { METERS } from '../../../../../core/operations/energy.ts';
import { displayUnit } from '../../../../../core/protocol/units/display.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { Card, Empty, FormDialog, Picker, Table, TextField } from '../../components/index.ts';
import { FieldError } from '../../input.ts';
import { labelIn, unitIn } from '../../units.ts';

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

type Choice = MeterKey & Partial<Meter> & { suggested?: Role; unit?: string; revision?: string };

interface Props {
  meters: Meter[];
  rows: DeviceRow[];
  search: ComponentChildren;
  nameOf(meter: MeterKey): string;
  onChange(): void;
}

const isPower = ({ unit = '' }: Choice): boolean => KW_PER_UNIT.has(unit);

/** A device's metrics that look like meters. */
function candidatesOf(row: DeviceRow): Choice[] {
  return orderMetrics(row).flatMap(({ metric, kind, group }) => {
    if (kind === 'text' || kind === 'state' || kind === 'event' || group === 'diagnostic') return [];
    const { symbol: unit } = displayUnit('metric', metric, unitIn(row, metric));
    const suggested = suggestedRole(
      `${row.id} ${row.name}`,
      `${metric} ${labelIn(row, metric)}`,
      unit,
      kind === 'counter',
    );
    return suggested ? { device: row.id, metric, suggested, unit } : [];
  });
}

/** Whether the device's name is enough to identify a meter: it is the only counter, or without counters, the only power. */
export function isOnlyMeter(row: DeviceRow, metric: string): boolean {
  const all = candidatesOf(row);
  const main = all.every(isPower) ? all : all.filter((each) => !isPower(each));
  return main.length === 1 && main[0]?.metric === metric;
}

export function Roles({ meters, rows, search, nameOf, onChange }: Props) {
  const [edited, edit] = useState<Choice>();
  const candidates = rows.flatMap(candidatesOf).sort((a, b) => Number(isPower(a)) - Number(isPower(b)));
  const all = new Map(candidates.map((each) => [meterId(each), each]));
  for (const meter of meters) all.set(meterId(meter), { ...all.get(meterId(meter)), ...meter });
  const roleText = ({ role, parent, retired }: Choice) =>
    role ? LABELS[role] + (parent ? `, behind ${nameOf(parent)}` : '') + retiredText(retired) : 'Not counted';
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
  const empty = <Empty title="No device reports energy, power, water or gas." />;
  return (
    <Card title="Meters">
      {search && <div class="card-body">{search}</div>}
      <Table label="Meters" columns={columns} rows={[...all.values()]} rowKey={meterId} pageSize={20} empty={empty} />
      <p class="card-body hint">If a meter is missing here, give the metric a unit on its device's page.</p>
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
}: Omit<Props, 'rows' | 'search'> & { meter: Choice; onClose(): void }) {
  const [{ role, parent }, set] = useState({
    role: String(meter.role ?? ''),
    parent: meter.parent ? meterId(meter.parent) : '',
  });
  const [chosenUnit, setUnit] = useState('');
  const [retired, setRetired] = useState(meter.retired ?? '');
  const needsUnit = role !== '' && meter.unit === '';
  const unit = needsUnit && suitsRole(chosenUnit, role as Role) ? chosenUnit : undefined;
  const parents = meters
    .filter((each) => each.role === role && ![each, ...ancestorsOf(each, meters)].map(meterId).includes(meterId(meter)))
    .map((each) => [meterId(each), nameOf(each)] as const);
  const save = async (): Promise<void> => {
    const [key, query] = [{ device: meter.device, metric: meter.metric }, { revision: meter.revision }];
    if (!role && !meter.role) throw new FieldError('Role', 'Choose a role.');
    if (needsUnit && !unit) throw new Error('Choose the unit of its readings.');
    if (role)
      await gateway(METERS.set, {
        query,
        body: {
          ...key,
          role: role as Role,
          unit,
          parent: parent ? meterKeyOf(parent) : undefined,
          retired: retired || undefined,
        },
      });
    else await gateway(METERS.remove, { query, body: key });
    onChange();
  };
  return (
    <FormDialog title={`What does ${nameOf(meter)} measure?`} submitLabel="Save" onSubmit={save} onClose={onClose}>
      <Picker
        label="Role"
        hint={!meter.role && meter.suggested && `Its name and unit suggest: ${LABELS[meter.suggested]}.`}
        value={role}
        options={[
          ...ROLES.map((each) => [each, LABELS[each]] as const),
          ...(meter.role ? [['', 'Not counted'] as const] : []),
        ]}
        onChange={(role) => set({ role, parent: '' })}
      />
      {needsUnit && (
        <Picker
          label="Unit"
          hint="The device does not say. Compare a reading with the meter's display."
          value={unit ?? ''}
          options={unitsOfRole(role as Role).map((each) => [each, each])}
          onChange={setUnit}
        />
      )}
      {KW_PER_UNIT.has(unit ?? meter.unit ?? '') && (
        <p class="hint">
          This power is added up to kWh; choose the role of its positive readings. If the device also counts this
          energy, assign only that counter.
        </p>
      )}
      {NESTING_ROLES.includes(role) && parents.length > 0 && (
        <Picker
          label="Behind"
          hint="If another meter also counts this use, choose it, so that the use is counted once."
          value={parent}
          options={[['', role === 'consumer' ? 'Only the grid meter' : 'No other meter'], ...parents]}
          onChange={(parent) => set({ role, parent })}
        />
      )}
      {role && (
        <TextField
          type="date"
          label="Taken out on"
          hint="Only for a meter that is gone: the day of its last reading. Its past still counts."
          value={retired}
          onInput={setRetired}
        />
      )}
    </FormDialog>
  );
}
