import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertSilenceRequest } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { SILENCE_FOR_MS, WEEKDAYS } from '../../../../../core/protocol/alerts/alert-selection.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField, useDeviceRows } from '../../components/index.ts';
import { useLocations } from '../../components/locations.tsx';
import { exactDuration } from '../../format.ts';
import { durationMsOf } from '../../input.ts';
import { Checklist } from './pickers.tsx';
import { termsOf, WhereField } from './where-field.tsx';
import { useRuleLabel } from './wording.ts';

const KINDS = [
  ['once', 'Once, from now'],
  ['recurring', 'At the same time each day'],
] as const;
const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];

export function SilenceDialog(props: { rule: string; device?: string; onSaved: () => void; onClose: () => void }) {
  const [duration, setDuration] = useState(exactDuration(SILENCE_FOR_MS));
  const [device, setDevice] = useState(props.device ?? '');
  const [[location, setLocation], places] = [useState(''), useLocations()];
  const [where, setWhere] = useState('');
  const [reason, setReason] = useState('');
  const [kind, setKind] = useState<'once' | 'recurring'>('once');
  const [between, setBetween] = useState('');
  const [checked, setChecked] = useState(DAYS);
  const save = async (): Promise<void> => {
    if (kind !== 'once' && checked.length === 0) throw new Error('Choose at least one day.');
    const days = checked.length === DAYS.length ? undefined : WEEKDAYS.filter((_, at) => checked.includes(DAYS[at]!));
    const body: AlertSilenceRequest = {
      ...(kind === 'once'
        ? { forMs: durationMsOf('Duration', duration) }
        : { between: between.replace(/\s/g, ''), days }),
      device: device.trim() || undefined,
      location: location || undefined,
      where: where.trim() ? termsOf(where) : undefined,
      reason: reason.trim() || undefined,
    };
    await gateway(ALERTS.silence, { params: { name: props.rule }, body });
    props.onSaved();
  };
  return (
    <FormDialog
      title={`Silence ${useRuleLabel()(props.rule)}`}
      submitLabel="Silence"
      onSubmit={save}
      onClose={props.onClose}
    >
      <p>The rule is still evaluated, but sends no notifications.</p>
      <SelectField label="When" value={kind} options={KINDS} onChange={setKind} />
      {kind !== 'once' && <Checklist label="Days" all={DAYS} checked={checked} onChange={setChecked} />}
      <div class="field-row">
        {kind === 'once' ? (
          <TextField label="Duration" name="forMs" required value={duration} onInput={setDuration} />
        ) : (
          <TextField
            label="Between"
            hint="In the site's time zone."
            placeholder="such as 06:00-06:30"
            required
            value={between}
            onInput={setBetween}
          />
        )}
        <TextField
          label="Devices"
          name="device"
          hint={
            useDeviceRows([device], { limit: 1 })?.find(({ id }) => id === device)?.name ??
            'A name; * matches anything.'
          }
          placeholder="all"
          value={device}
          onInput={setDevice}
        />
      </div>
      {places.length > 0 && props.device === undefined && (
        <SelectField
          label="Location"
          value={location}
          options={['', ...places].map((each) => [each, each || 'Everywhere'] as const)}
          onChange={setLocation}
        />
      )}
      {props.device === undefined && <WhereField value={where} onInput={setWhere} />}
      <TextField label="Reason" placeholder="optional" maxLength={200} value={reason} onInput={setReason} />
    </FormDialog>
  );
}
