import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { ActiveAlert, AlertAckRequest } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { useAlerts } from '../../alerts.tsx';
import { gateway } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { useRuleLabel } from './wording.ts';

/** A button for one alert or, without a device, for all firing alerts of a rule. */
export function Acknowledge({
  rule,
  device,
  label = device,
  metric,
  firedAtMs,
}: Partial<ActiveAlert> & { rule: string }) {
  const { data, reload } = useAlerts();
  const forMs = data?.rules.find(({ name }) => name === rule)?.ackForMs;
  // Holds the request from when the dialog opened, so that it does not acknowledge a later firing.
  const [body, setBody] = useState<AlertAckRequest>();
  const heading = `Acknowledge ${useRuleLabel()(rule)}`;
  const title = `${heading} on ${label ?? 'all devices'}`;
  const save = () => gateway(ALERTS.ack, { params: { name: rule }, body: body ?? {} }).then(reload);
  return (
    <>
      <button type="button" class="primary" aria-label={title} onClick={() => setBody({ device, metric, firedAtMs })}>
        {device ? 'Acknowledge' : 'Acknowledge all'}
      </button>
      {body && (
        <FormDialog title={heading} submitLabel="I am on it" onSubmit={save} onClose={() => setBody(undefined)}>
          <p>
            Reminders stop, and nobody else is notified,{' '}
            {forMs ? `for ${exactDuration(forMs)}` : 'until the alert recovers'}.
          </p>
          <TextField
            label="Comment"
            placeholder="optional"
            maxLength={200}
            value={body.comment ?? ''}
            onInput={(comment) => setBody({ ...body, comment })}
          />
        </FormDialog>
      )}
    </>
  );
}
