import { useState } from 'preact/hooks';
import { BACKUPS } from '../../../../../core/operations/backups.ts';
import { gateway } from '../../api.ts';
import { Card, FormDialog, TextField } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { numberOf, optional } from '../../input.ts';
import { useIsOperator } from '../../session.ts';

type Edits = { schedule?: string; folder?: string; keep?: string };

export function Backups() {
  const { data: { backups, problem } = {}, error, reload } = useGateway(BACKUPS.get, {}, 5_000);
  // Only edited fields are sent, because sending the folder moves the backups to the gateway that responds.
  const [edits, setEdits] = useState<Edits>();
  const bind = (key: keyof Edits, initial: string) => ({
    value: edits?.[key] ?? String(backups?.[key] ?? initial),
    onInput: (value: string) => setEdits((old) => ({ ...old, [key]: value })),
  });
  const save = () =>
    gateway(BACKUPS.set, { body: { ...edits, keep: optional(numberOf, 'Backups to keep', edits?.keep) } }).then(reload);
  const button = useIsOperator() && (
    <button type="button" class="quiet" onClick={() => setEdits({})}>
      Change schedule
    </button>
  );
  return (
    <Card title="Backups" actions={button}>
      <div class="card-body">
        <p>
          {backups
            ? `Schedule: ${backups.schedule} (${backups.timeZone}), keeping ${backups.keep} in ${backups.folder} on ${backups.gateway} (${backups.host}).`
            : (error?.message ?? 'No backups are scheduled.')}
        </p>
        {backups?.last && <p>{`Last backup: ${dateAndTime(backups.last.atMs)}, ${backups.last.file}`}</p>}
        {problem && <p role="alert">{problem}</p>}
      </div>
      {edits && (
        <FormDialog title="Scheduled backups" submitLabel="Save" onSubmit={save} onClose={() => setEdits(undefined)}>
          <TextField
            label="Schedule"
            hint="hourly, daily, weekly, 03:30, cron, or off"
            {...bind('schedule', 'daily')}
          />
          <TextField
            label="Folder"
            hint="An existing folder on this node. Default: in the data folder."
            {...bind('folder', '')}
          />
          <TextField label="Backups to keep" name="keep" {...bind('keep', '7')} />
        </FormDialog>
      )}
    </Card>
  );
}
