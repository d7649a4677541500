import { useState } from 'preact/hooks';
import { IMPORT_FIELDS } from '../../../../../core/inputs/data-files/form.ts';
import {
  applyFile,
  changesText,
  previewFile,
  type SendBatch,
  totalsText,
} from '../../../../../core/operations/device-batches.text.ts';
import { DEVICE_BATCHES, type DeviceLogin, type RowOutcome } from '../../../../../core/operations/device-batches.ts';
import { gateway } from '../../api.ts';
import { Field, Page, Table, TextField } from '../../components/index.ts';
import { count } from '../../format.ts';
import { FieldError } from '../../input.ts';
import { uploadOf } from './import.tsx';
import { SavedLogins, saveLogins } from './logins.tsx';
import { PreviewForm } from './preview-form.tsx';

const PROBLEMS_MAX = 100;
const HINT =
  'CSV with the columns device, kind, label and location. Any other column is an attribute. An empty cell removes the value, and an absent column keeps it. Another system’s JSON export works too.';
const COLUMNS = [
  { label: 'Device', cell: ({ device }: RowOutcome) => device },
  { label: 'Action', cell: ({ action }: RowOutcome) => action },
  { label: 'Changes', cell: changesText, class: 'wide' },
];
const send: SendBatch = (body) => gateway(DEVICE_BATCHES.apply, { body });

export function ImportDevices() {
  const [input, setInput] = useState<{ file?: File | undefined; encoding: string }>({ encoding: '' });
  const [status, setStatus] = useState('');
  const progress = (verb: string) => (done: number, total: number) =>
    setStatus(done < total ? `${verb} ${count(done)} of ${count(total)}` : '');
  const run = async (dryRun: boolean) => {
    const body = { ...(await uploadOf(input.file)), encoding: input.encoding.trim() || undefined };
    const file = await gateway(DEVICE_BATCHES.read, { body });
    const { outcomes, problems, ...totals } = await previewFile(file, send, progress('Compared'));
    const lines = problems.slice(0, PROBLEMS_MAX).map(({ line, message }) => `Line ${line}: ${message}`);
    if (lines[0]) throw new FieldError('File', [`Bad rows: ${count(problems.length)}.`, ...lines].join('\n'));
    const logins: DeviceLogin[] = [];
    const save = (some: DeviceLogin[]): void => {
      for (const login of some) logins.push(login);
      saveLogins(logins);
    };
    if (!dryRun)
      await applyFile(file, outcomes, send, { save, savedAtOnce: outcomes.length, progress: progress('Imported') });
    const rows = outcomes.filter(({ action }) => action !== 'unchanged');
    const view = (
      <>
        <p>{totalsText(totals, dryRun, count)}</p>
        <SavedLogins logins={logins} />
        <Table label="Changes" columns={COLUMNS} rows={rows} rowKey={({ device }) => device} pageSize={20} empty="" />
      </>
    );
    return { view, notes: file.warnings, isDoubtful: false };
  };
  // Clears the encoding when the file is replaced, so that it does not garble the new file.
  const choose = (file?: File) => setInput({ file, encoding: input.file ? '' : input.encoding });
  return (
    <Page title="Import devices">
      <PreviewForm input={input} preview={() => run(true)} save={() => run(false)} saveLabel="Import">
        <Field label="File" hint={HINT}>
          {(control) => <input {...control} type="file" onChange={(event) => choose(event.currentTarget.files?.[0])} />}
        </Field>
        <TextField
          {...IMPORT_FIELDS['encoding']!}
          value={input.encoding}
          onInput={(encoding) => setInput({ ...input, encoding })}
        />
        <p role="status">{status}</p>
      </PreviewForm>
    </Page>
  );
}
