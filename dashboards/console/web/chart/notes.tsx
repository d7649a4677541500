import { type ComponentChildren, createContext } from 'preact';
import { useState } from 'preact/hooks';
import { NOTES, type Note } from '../../../../core/operations/notes.ts';
import { gateway } from '../api.ts';
import { Field, FormDialog, SelectField, TextField, Time } from '../components/index.ts';
import { nowMs } from '../live.ts';
import { useMayOperate, useSession } from '../session.ts';
import { useSite } from '../site.ts';
import type { TimeRange } from './figures.ts';
import { boundsOf, useChartData } from './history.ts';

const REFRESH_MS = 60_000;

/** Passes users' notes from `WithNotes` to the charts inside it. `onAdd` is absent if the user has read-only access. */
export const NotesContext = createContext<{ notes?: readonly Note[]; onAdd?: (atMs: number) => void }>({});

type Devices = readonly (readonly [id: string, label: string])[];

/** Marks the devices' notes on the charts among its children, and lists them below. */
export function WithNotes(props: { devices: Devices; range: TimeRange; children: ComponentChildren }) {
  const { range, devices } = props;
  const site = useSite();
  const { username, role } = useSession() ?? {};
  const mayWrite = useMayOperate();
  const [addingAtMs, onAdd] = useState<number>();
  const [removing, setRemoving] = useState<Note>();
  const { data, error, reload } = useChartData([devices, range], REFRESH_MS, (signal) => {
    const bounds = 'spanMs' in range ? { fromMs: boundsOf(range).fromMs } : range;
    return Promise.all(devices.map(([device]) => gateway(NOTES.list, { query: { site, device, ...bounds }, signal })));
  });
  const notes = data?.flat().sort((a, b) => a.atMs - b.atMs) ?? [];
  const remove = () => gateway(NOTES.remove, { params: { id: removing?.id ?? '' } }).finally(reload);
  const close = (): void => {
    onAdd(undefined);
    setRemoving(undefined);
  };
  return (
    <NotesContext.Provider value={{ notes, ...(mayWrite && { onAdd }) }}>
      {props.children}
      <div class="chart-notes">
        <ol aria-label="Notes" hidden={notes.length === 0}>
          {notes.map((note) => (
            <li key={note.id}>
              {devices.length > 1 && `${new Map(devices).get(note.device)}: `}
              <b>{note.text}</b> <Time atMs={note.atMs} />, by {note.by}{' '}
              {mayWrite && (role === 'operator' || note.by === username) && (
                <button type="button" class="quiet" onClick={() => setRemoving(note)}>
                  Remove<span class="visually-hidden"> the note {note.text}</span>
                </button>
              )}
            </li>
          ))}
        </ol>
        {error && <p>Notes are unavailable.</p>}
        {mayWrite && devices.length > 0 && (
          <button type="button" class="quiet" onClick={() => onAdd(Math.min(nowMs(), boundsOf(range).toMs - 1))}>
            Add a note
          </button>
        )}
      </div>
      {addingAtMs !== undefined && <NoteDialog devices={devices} atMs={addingAtMs} onSaved={reload} onClose={close} />}
      {removing && (
        <FormDialog title="Remove this note?" submitLabel="Remove" isDanger onSubmit={remove} onClose={close}>
          <p>{removing.text}</p>
        </FormDialog>
      )}
    </NotesContext.Provider>
  );
}

function NoteDialog(props: { devices: Devices; atMs: number; onSaved: () => void; onClose: () => void }) {
  const { devices, atMs } = props;
  const [device, setDevice] = useState(devices[0]?.[0] ?? '');
  const [text, setText] = useState('');
  // Undefined until the user edits the time, so that `atMs` is saved exactly. The field's local time has no seconds, and is ambiguous in
  // the hour that repeats when daylight saving ends.
  const [time, setTime] = useState<string>();
  const value = time ?? new Date(atMs).toLocaleString('sv').slice(0, 16).replace(' ', 'T');
  const onInput = (event: { currentTarget: HTMLInputElement }) => setTime(event.currentTarget.value);
  const save = () => gateway(NOTES.add, { body: { device, text, at: new Date(time ?? atMs).toISOString() } });
  return (
    <FormDialog
      title="Add a note"
      submitLabel="Add"
      onSubmit={() => save().then(props.onSaved)}
      onClose={props.onClose}
    >
      <TextField label="What happened" name="text" required maxLength={200} value={text} onInput={setText} />
      {devices.length > 1 && <SelectField label="Device" options={devices} value={device} onChange={setDevice} />}
      <Field label="When" name="at" hint="The note appears on the device's charts and in its reports, with your name.">
        {(control) => <input {...control} type="datetime-local" required value={value} onInput={onInput} />}
      </Field>
    </FormDialog>
  );
}
