import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { type DeleteResponse, EDITS, type MoveResponse } from '../../../../../core/operations/edits.ts';
import { type ConsoleCall, type DeviceParams, gateway } from '../../api.ts';
import { reloadCharts } from '../../chart/index.ts';
import { Card, Dialog, ErrorMessage, SelectField, TextField } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useAction, useGateway } from '../../hooks.ts';
import { navigate } from '../../router.ts';

type Edit = (typeof EDITS)['delete' | 'rename' | 'merge'];
type Planned = Partial<DeleteResponse & MoveResponse>;

interface Props {
  params: DeviceParams;
  name: string;
  onClose: () => void;
}

export function DeleteDataDialog({
  name,
  initial = {},
  onClose,
}: Omit<Props, 'params'> & { initial?: Record<string, string> }) {
  const [form, setForm] = useState(initial);
  const bind = (key: string) => ({
    value: form[key] ?? '',
    onInput: (value: string) => setForm((old) => ({ ...old, [key]: value })),
  });
  const text = (key: string): string | undefined => form[key]?.trim() || undefined;
  // Non-numeric text is sent unchanged, so that the gateway refuses it.
  const number = (key: string) => (Number.isFinite(Number(text(key))) ? Number(text(key)) : text(key)) as number;
  const limits = { value: number('value'), above: number('above'), below: number('below') };
  const body = {
    device: [name],
    metric: text('metric') ? [text('metric')!] : undefined,
    from: text('from'),
    to: text('to'),
    ...limits,
  };
  return (
    <EditDialog
      title={`Delete data of ${name}`}
      submitLabel="Delete"
      op={EDITS.delete}
      call={{ body }}
      onClose={onClose}
    >
      <TextField label="Metric" hint="Empty for whole readings." {...bind('metric')} />
      <TextField
        label="From"
        hint="In the site's time zone, such as 2026-03-29 14:30, yesterday or 7d."
        {...bind('from')}
      />
      <TextField label="To" hint="Not included." {...bind('to')} />
      <TextField label="Only values equal to" {...bind('value')} />
      <TextField label="Or above" {...bind('above')} />
      <TextField label="Or below" {...bind('below')} />
    </EditDialog>
  );
}

export function MoveDialog({ params, name, onClose }: Props) {
  const [kind, setKind] = useState<'rename' | 'old' | 'new'>('rename');
  const [to, setTo] = useState('');
  const [overlap, setOverlap] = useState<'refuse' | 'mix'>('refuse');
  const isRename = kind === 'rename';
  return (
    <EditDialog
      title={`Rename or replace ${name}`}
      submitLabel={isRename ? 'Rename' : 'Merge'}
      op={isRename ? EDITS.rename : EDITS.merge}
      call={{ params, body: isRename ? { to } : { to, keep: kind, interleave: overlap === 'mix' } }}
      onClose={onClose}
    >
      <SelectField
        label="Change"
        value={kind}
        onChange={setKind}
        options={[
          ['rename', 'Give it another name'],
          ['old', `Another device replaced it; keep the name ${name}`],
          ['new', "Another device replaced it; keep that device's name"],
        ]}
      />
      <TextField label={isRename ? 'New name' : 'Replaced by'} required value={to} onInput={setTo} />
      {!isRename && (
        <SelectField
          label="Where both have readings"
          value={overlap}
          onChange={setOverlap}
          options={[
            ['refuse', 'Do not merge'],
            ['mix', 'Interleave them'],
          ]}
        />
      )}
    </EditDialog>
  );
}

/** Previews the request, and makes it only if the form has not changed since. */
function EditDialog<Op extends Edit>(
  props: Pick<Props, 'onClose'> & {
    title: string;
    submitLabel: string;
    op: Op;
    call: ConsoleCall<Op>;
    children: ComponentChildren;
  },
) {
  const { op, call, onClose } = props;
  const action = useAction();
  const key = JSON.stringify([op.path, call]);
  const [preview, setPreview] = useState<Planned & { key: string }>();
  const planned = preview?.key === key ? preview : undefined;
  const isReady = planned !== undefined && planned.matches?.length !== 0;
  const submit = (event: Event): void => {
    event.preventDefault();
    action.run(async () => {
      const result: Planned = await gateway(
        op as Edit,
        { ...call, body: { ...call.body, dryRun: !isReady } } as ConsoleCall<Edit>,
      );
      if (!isReady) return setPreview({ ...result, key });
      onClose();
      void finished(result.id).then(reloadCharts, reloadCharts);
      if (result.device !== undefined) navigate(`/devices/${encodeURIComponent(result.device)}`);
    });
  };
  const time = (ms = 0): string => dateAndTime(ms);
  return (
    <Dialog title={props.title} onClose={onClose}>
      <form class="form" onSubmit={submit}>
        {props.children}
        <div role="status">
          {planned?.device && <p>History, settings and rules will be under the name {planned.device}.</p>}
          {planned?.matches?.length === 0 && <p>Nothing matches.</p>}
          {planned?.matches?.map(({ metric, count, expiredHours, firstMs, lastMs, samples }) => (
            <p key={metric}>
              {metric ?? 'Whole readings'}: {count} to delete
              {count > 0 && `, from ${time(firstMs)} to ${time(lastMs)}, such as ${samples[0]}`}
              {expiredHours > 0 && `, and ${expiredHours} older hourly rollups`}. This cannot be undone.
            </p>
          ))}
          {planned?.notes?.map((note) => (
            <p key={note}>{note}</p>
          ))}
        </div>
        <ErrorMessage error={action.error} />
        <div class="actions">
          <button type="button" class="quiet" onClick={onClose}>
            Cancel
          </button>
          <button type="submit" class={isReady ? 'danger' : 'primary'} aria-disabled={action.isBusy}>
            {isReady ? props.submitLabel : 'Preview'}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

async function finished(id: string | undefined): Promise<void> {
  do await new Promise((resolve) => setTimeout(resolve, 500));
  while ((await gateway(EDITS.list)).edits.some((edit) => edit.id === id && edit.state === 'running'));
}

export function UnfinishedEdits() {
  const { data } = useGateway(EDITS.list, {}, 2_000);
  const edits = data?.edits.filter(({ state }) => state !== 'done') ?? [];
  if (edits.length === 0) return null;
  return (
    <Card title="Changes in progress">
      <div class="card-body" role="status">
        {edits.map(({ id, summary, progress, waitingFor }) => (
          <p key={id}>
            {summary}: {progress || (waitingFor.length > 0 ? `waits for ${waitingFor.join('; ')}` : 'running')}
          </p>
        ))}
      </div>
    </Card>
  );
}
