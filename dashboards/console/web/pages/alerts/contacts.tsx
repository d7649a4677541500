import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertContact } from '../../../../../core/protocol/alert-rules.ts';
import { gateway } from '../../api.ts';
import { Card, Empty, FormDialog, Table, TextField, UsedBy } from '../../components/index.ts';
import { FieldError, nameFor } from '../../input.ts';
import { useIsOperator } from '../../session.ts';
import { DestinationFields, destinationsOf, NO_DESTINATIONS } from './destinations.tsx';
import { useRuleLabel } from './wording.ts';

type Dialog = 'New contact' | 'Change' | 'Remove';

export function Contacts({ contacts, onChange }: { contacts: AlertContact[]; onChange: () => void }) {
  const [isOperator, labelOf] = [useIsOperator(), useRuleLabel()];
  const [dialog, setDialog] = useState<Dialog>();
  const [name, setName] = useState('');
  const [form, setForm] = useState(NO_DESTINATIONS);
  const button = (label: Dialog, contact = '') => {
    const open = () => [setDialog(label), setName(contact), setForm(NO_DESTINATIONS)];
    return (
      <button type="button" class="quiet" aria-label={`${label} ${contact}`.trim()} onClick={open}>
        {label}
      </button>
    );
  };
  const save = async (): Promise<void> => {
    const [destination, another] = destinationsOf(form);
    if (dialog === 'Remove') await gateway(ALERTS.removeContact, { params: { name } });
    else if (!destination || another)
      throw new FieldError('Webhook URL', 'Enter either a webhook URL or e-mail addresses.');
    else
      await gateway(ALERTS.addContact, {
        body: { name: nameFor(name.trim(), []), destination, replace: dialog === 'Change' },
      });
    onChange();
  };
  return (
    <Card title="Contacts" actions={isOperator && button('New contact')}>
      <Table
        label="Contacts"
        rows={contacts}
        rowKey={(row) => row.name}
        empty={<Empty title="No contacts yet. A rule can notify a contact at once, or when nobody answers." />}
        columns={[
          { label: 'Name', cell: (row) => <b>{row.name}</b> },
          { label: 'Reached by', cell: (row) => row.label },
          { label: 'Rules', class: 'wide', cell: (row) => row.rules.map(labelOf).join(', ') || 'none' },
          isOperator && {
            label: 'Actions',
            class: 'row-actions',
            cell: (row) => [button('Change', row.name), row.rules.length === 0 && button('Remove', row.name)],
          },
        ]}
      />
      {dialog && (
        <FormDialog
          title={dialog === 'New contact' ? dialog : `${dialog} ${name}`}
          submitLabel={dialog === 'Remove' ? 'Remove contact' : 'Save contact'}
          isDanger={dialog === 'Remove'}
          onSubmit={save}
          onClose={() => setDialog(undefined)}
        >
          {dialog === 'New contact' && <TextField label="Name" required value={name} onInput={setName} />}
          {dialog !== 'Remove' && <DestinationFields form={form} onChange={setForm} />}
          {dialog !== 'New contact' && <UsedBy contact={name} remove={String(dialog === 'Remove')} />}
        </FormDialog>
      )}
    </Card>
  );
}
