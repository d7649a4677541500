import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertSilenceRequest } from '../../../../../core/protocol/alert-rules.ts';
import { gateway } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';
import { durationMsOf } from './duration.ts';

export function SilenceDialog(props: { rule: string; device?: string; onSaved: () => void; onClose: () => void }) {
  const [duration, setDuration] = useState('1h');
  const [device, setDevice] = useState(props.device ?? '');
  const [reason, setReason] = useState('');
  const save = async (): Promise<void> => {
    const body: AlertSilenceRequest = {
      forMs: durationMsOf('Duration', duration),
      device: device.trim() || undefined,
      reason: reason.trim() || undefined,
    };
    await gateway(ALERTS.silence, { params: { name: props.rule }, body });
    props.onSaved();
  };
  return (
    <FormDialog title={`Silence ${props.rule}`} submitLabel="Silence" onSubmit={save} onClose={props.onClose}>
      <p>The rule is still evaluated, but sends no notifications.</p>
      <div class="field-row">
        <TextField label="Duration" hint="Such as 30m, 8h or 7d." required value={duration} onInput={setDuration} />
        <TextField
          label="Devices"
          hint="A name; * matches anything."
          placeholder="all"
          value={device}
          onInput={setDevice}
        />
      </div>
      <TextField label="Reason" placeholder="optional" maxLength={200} value={reason} onInput={setReason} />
    </FormDialog>
  );
}
