import { useState } from 'preact/hooks';
import { USES } from '../../../../../core/operations/uses.ts';
import { gateway } from '../../api.ts';
import { Card, ErrorMessage, FormDialog, Table, TextField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { FieldError } from '../../input.ts';
import { Checklist } from '../alerts/pickers.tsx';

type Rename = { from: string; to: string; warning?: string; confirmed?: string[] };

export function Locations({ onRenamed }: { onRenamed: () => void }) {
  const { data: { locations = [], unfinished } = {}, error, reload } = useGateway(USES.locations, {});
  const [form, setForm] = useState<Rename>();
  const rename = async ({ from, to, warning: shown = '', confirmed = [] }: Rename) => {
    const { warning, needsMerge } = await gateway(USES.rename, { body: { from, to, dryRun: true } });
    if (warning !== shown) {
      setForm({ from, to, warning });
      return 'stay open';
    }
    const merge = confirmed.length > 0;
    if (needsMerge && !merge) throw new FieldError('to', 'Choose another name, or confirm the merge.');
    return gateway(USES.rename, { body: { from, to, merge } }).then(onRenamed).finally(reload);
  };
  const button = (text: string, from: string, to = from) => (
    <button type="button" class="quiet" aria-label={`${text} ${from}`} onClick={() => setForm({ from, to })}>
      {text}
    </button>
  );
  return (
    <Card title="Locations" actions={unfinished && button('Finish renaming', unfinished.from, unfinished.to)}>
      <ErrorMessage error={error} />
      <Table
        label="Locations"
        rows={locations}
        rowKey={({ name }) => name}
        pageSize={25}
        empty={<p class="card-body">Set a device's location on its page.</p>}
        columns={[
          { label: 'Name', cell: ({ name }) => name },
          { label: 'Devices', cell: ({ devices }) => devices },
          { label: 'Used by', class: 'wide', cell: ({ usedBy }) => usedBy.join(', ') },
          { label: 'Actions', class: 'row-actions', cell: ({ name }) => button('Rename', name) },
        ]}
      />
      {form && (
        <FormDialog
          title={`Rename ${form.from}`}
          submitLabel="Rename"
          onSubmit={() => rename(form)}
          onClose={() => setForm(undefined)}
        >
          <p class="hint">Its devices, rules and users follow. This takes a few seconds.</p>
          <TextField label="New name" name="to" value={form.to} onInput={(to) => setForm({ from: form.from, to })} />
          {form.warning && (
            <p class="fault" role="status">
              {form.warning}
            </p>
          )}
          <Checklist
            label="Confirm"
            all={form.warning ? ['Merge them'] : []}
            checked={form.confirmed ?? []}
            onChange={(confirmed) => setForm({ ...form, confirmed })}
          />
        </FormDialog>
      )}
    </Card>
  );
}
