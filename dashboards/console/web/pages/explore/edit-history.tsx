import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { type DeleteResponse, EDITS, type MoveResponse } from '../../../../../core/operations/edits.ts';
import { METRIC_SETTINGS } from '../../../../../core/operations/metrics.ts';
import type { DeviceList } from '../../../model/types.ts';
import { type ConsoleCall, type DeviceParams, gateway, queryString } from '../../api.ts';
import { reloadCharts } from '../../chart/index.ts';
import { Card, Dialog, ErrorMessage, Form, Picker, SelectField, TextField } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useAction, useApi, useDebounced, useGateway } from '../../hooks.ts';
import { FieldError, numberOf } from '../../input.ts';
import { navigate } from '../../router.ts';
import { display, displayOf } from '../../units.ts';

const LISTED_MAX = 200;
const LIMITS = { value: 'Only values equal to', above: 'Or above', below: 'Or below' };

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
  const [edits, setEdits] = useState<Record<string, string>>({});
  const views = useGateway(METRIC_SETTINGS.list, { query: { device: name } }).data;
  const unitOf = (metric = '') => {
    const view = views?.find((each) => each.metric === metric);
    return view ? displayOf(view) : display(metric);
  };
  const metric = (edits['metric'] ?? initial['metric'])?.trim();
  const { symbol, field, store } = unitOf(metric);
  const stored = (key: string) => (key in LIMITS && key in initial ? Number(initial[key]) : undefined);
  const bind = (key: string) => ({
    name: key,
    value: edits[key] ?? (stored(key) === undefined ? (initial[key] ?? '') : String(field(stored(key)!))),
    onInput: (value: string) => setEdits((old) => ({ ...old, [key]: value })),
  });
  const text = (key: string): string | undefined => bind(key).value.trim() || undefined;
  const limits = Object.entries(LIMITS).map(([key, label]) => ({
    key,
    label: symbol ? `${label} (${symbol})` : label,
  }));
  const call = () => {
    const [value, above, below] = limits.map(({ key, label }) =>
      text(key) ? store(numberOf(label, text(key)!, symbol), stored(key)) : undefined,
    );
    if (Number(above) < Number(below)) throw new FieldError('above', 'These two limits would select every value.');
    const selection = { device: [name], metric: metric ? [metric] : undefined, from: text('from'), to: text('to') };
    return { body: { ...selection, value, above, below, storedUnits: true } };
  };
  return (
    <EditDialog
      title={`Delete data of ${name}`}
      submitLabel="Delete"
      op={EDITS.delete}
      call={call}
      inputs={[edits, store(0), symbol]}
      sampleText={(sample, metric) => (Number.isFinite(+sample) ? unitOf(metric).text(+sample) : sample)}
      onClose={onClose}
    >
      <TextField label="Metric" hint="Empty for whole readings, with the notes of that time." {...bind('metric')} />
      <TextField
        label="From"
        hint="In the site's time zone, such as 2026-03-29 14:30, yesterday or 7d."
        {...bind('from')}
      />
      <TextField label="To" hint="Not included." {...bind('to')} />
      {limits.map(({ key, label }) => (
        <TextField key={key} label={label} {...bind(key)} />
      ))}
    </EditDialog>
  );
}

export function MoveDialog({ params, name, onClose }: Props) {
  const [kind, setKind] = useState<'rename' | 'old' | 'new'>('rename');
  const [newName, setNewName] = useState('');
  const [successor, setSuccessor] = useState('');
  const [overlap, setOverlap] = useState<'refuse' | 'mix'>('refuse');
  const isRename = kind === 'rename';
  const to = isRename ? newName : successor;
  const call = () => {
    if (to === '') throw new FieldError('to', 'Choose the new device.');
    return { params, body: isRename ? { to } : { to, keep: kind, interleave: overlap === 'mix' } };
  };
  return (
    <EditDialog
      title={`Rename or replace ${name}`}
      submitLabel={isRename ? 'Rename' : 'Merge'}
      op={isRename ? EDITS.rename : EDITS.merge}
      call={call}
      inputs={[kind, to, overlap]}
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
      {isRename ? (
        <TextField label="New name" name="to name" required value={to} onInput={setNewName} />
      ) : (
        <SuccessorField old={name} value={to} onChange={setSuccessor} />
      )}
      {!isRename && (
        <SelectField
          label="Where both have readings"
          name="interleave"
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

/** Picks the device that replaces the device `old`. Adds a search box if the site has too many devices for one list. */
function SuccessorField({ old, ...props }: { old: string; value: string; onChange: (device: string) => void }) {
  const [search, setSearch] = useState<string>();
  const view = { sort: 'name', limit: LISTED_MAX, query: useDebounced(search) };
  const { data, error } = useApi<DeviceList>(`/api/devices${queryString(view)}`, 5_000);
  const options = data?.rows.filter(({ id }) => id !== old).map(({ id, name }) => [id, name] as const) ?? [];
  return (
    <>
      {(search !== undefined || data?.rows.length === LISTED_MAX) && (
        <TextField label="Search the devices" maxLength={100} value={search ?? ''} onInput={setSearch} />
      )}
      <Picker
        label="Replaced by"
        name="to"
        hint="Add the new device first."
        error={error?.message}
        options={options}
        {...props}
      />
    </>
  );
}

/** Previews the request, and makes it only if the form has not changed since. */
function EditDialog<Op extends Edit>(
  props: Pick<Props, 'onClose'> & {
    title: string;
    submitLabel: string;
    op: Op;
    call: () => ConsoleCall<Op>;
    /** The values that `call` depends on, as in a hook's dependency list. */
    inputs: unknown[];
    sampleText?: (sample: string, metric?: string) => string;
    children: ComponentChildren;
  },
) {
  const { op, sampleText, onClose } = props;
  const action = useAction();
  const key = JSON.stringify(props.inputs);
  const [preview, setPreview] = useState<Planned & { key: string }>();
  const planned = preview?.key === key ? preview : undefined;
  const isReady = planned !== undefined && planned.matches?.length !== 0;
  const submit = async (): Promise<void> => {
    const call = props.call();
    const result: Planned = await gateway(
      op as Edit,
      { ...call, body: { ...call.body, dryRun: !isReady } } as ConsoleCall<Edit>,
    );
    if (!isReady) return setPreview({ ...result, key });
    onClose();
    void finished(result.id).then(reloadCharts, reloadCharts);
    if (result.device !== undefined) navigate(`/devices/${encodeURIComponent(result.device)}`);
  };
  const time = (ms = 0): string => dateAndTime(ms);
  return (
    <Dialog title={props.title} onClose={onClose}>
      <Form action={action} onSubmit={submit}>
        {props.children}
        <div role="status">
          {planned?.device && <p>History, settings and rules will be under the name {planned.device}.</p>}
          {planned?.matches?.length === 0 && <p>Nothing matches.</p>}
          {planned?.matches?.map(({ metric, count, expiredHours, firstMs, lastMs, samples }) => (
            <p key={metric}>
              {metric ?? 'Whole readings'}: {count} to delete
              {count > 0 &&
                `, from ${time(firstMs)} to ${time(lastMs)}, such as ${samples[0] && sampleText?.(samples[0], metric)}`}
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
      </Form>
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
