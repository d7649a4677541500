import { useState } from 'preact/hooks';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { distinctLocations } from '../../../../../core/protocol/locations.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { FormDialog, TextField, UsedBy } from '../../components/index.ts';
import { LocationField } from '../../components/locations.tsx';

interface Props {
  site: string;
  rows: Pick<DeviceRow, 'id' | 'label' | 'location'>[];
  onSaved?: () => void;
  onClose: () => void;
}

/** Edits each device's label, and one location for all. Only edited fields are sent, so that concurrent changes survive. */
export function LabelDialog({ site, rows, onSaved, onClose }: Props) {
  const [labels, setLabels] = useState(new Map<string, string>());
  const [location, setLocation] = useState<string>();
  const [present = '', ...others] = distinctLocations(rows.map((row) => row.location ?? ''));
  const isMixed = others.length > 0 && location === undefined;
  const isOne = rows.length === 1;
  const save = async (): Promise<void> => {
    const edited = rows.filter(({ id }) => location !== undefined || labels.has(id));
    for (const [done, { id: device }] of edited.entries()) {
      const body = { label: labels.get(device), location };
      await gateway(DEVICES.label, { params: { site, device }, body }).catch((error: Error) => {
        throw isOne
          ? error
          : new Error(`Saved ${done} of ${edited.length}, and stopped at ${device}. ${error.message}`);
      });
    }
    onSaved?.();
  };
  return (
    <FormDialog
      title={isOne ? 'Label and location' : `Edit ${rows.length} devices`}
      submitLabel="Save"
      onSubmit={save}
      onClose={onClose}
    >
      {rows.map(({ id, label = '' }) => (
        <TextField
          key={id}
          label={isOne ? 'Label' : `Label of ${id}`}
          hint={isOne && `Shown in place of ${id}. Topics and stored data keep that name.`}
          maxLength={100}
          value={labels.get(id) ?? label}
          onInput={(text) => setLabels((old) => new Map(old).set(id, text))}
        />
      ))}
      <LocationField
        value={location ?? (isMixed ? '' : present)}
        placeholder={isMixed ? 'Each keeps its own' : 'None: pick one, or type a new one'}
        onInput={setLocation}
      />
      {location !== undefined && <UsedBy devices={rows.map(({ id }) => id).join(' ')} moveTo={location} />}
    </FormDialog>
  );
}
