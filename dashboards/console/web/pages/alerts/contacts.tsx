import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertContact, AlertRule } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { contactsOf } from '../../../../../core/protocol/alerts/alert-selection.ts';
import { gateway } from '../../api.ts';
import { Card, Empty, FormDialog, Table, UsedBy } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator, useMayOperate } from '../../session.ts';
import { ContactDialog } from './contact-dialog.tsx';
import { ServicesDialog } from './contact-services.tsx';
import { useRuleLabel } from './wording.ts';

type Dialog = 'Your phone' | 'New contact' | 'Services' | 'Change' | 'Remove';

function noteOf({ staff, hasLeft, removedUser }: AlertContact): string {
  if (removedUser) return ` (gets nothing: ${removedUser} was removed)`;
  return staff ? ` (${hasLeft ? `gets nothing: ${staff} was removed` : `only alerts that ${staff} may see`})` : '';
}

export function Contacts({
  contacts,
  rules,
  onChange,
}: {
  contacts: AlertContact[];
  rules: AlertRule[];
  onChange: () => void;
}) {
  const named = new Set(rules.flatMap((rule) => contactsOf(rule)));
  const [isOperator, labelOf] = [useIsOperator(), useRuleLabel()];
  const { data: services, reload } = useGateway(ALERTS.services, useMayOperate() ? {} : undefined);
  const [[dialog, contact], setDialog] = useState<[Dialog?, (AlertContact | undefined)?]>([]);
  const close = () => [setDialog([]), reload()];
  const button = (label: Dialog, row?: AlertContact) => (
    <button
      type="button"
      class="quiet"
      aria-label={row && `${label} ${row.name}`}
      onClick={() => setDialog([label, row])}
    >
      {label}
    </button>
  );
  const own = (isOperator || services?.allowsStaff) && button('Your phone');
  return (
    <Card title="Contacts" actions={isOperator ? [own, button('New contact'), button('Services')] : own}>
      <Table
        label="Contacts"
        rows={contacts}
        rowKey={(row) => row.name}
        empty={<Empty title="No contacts yet. A rule can notify a contact at once, or when nobody answers." />}
        columns={[
          { label: 'Name', cell: (row) => <b>{row.name}</b> },
          { label: 'Reached by', cell: (row) => row.label + noteOf(row) },
          { label: 'Rules', class: 'wide', cell: (row) => row.rules.map(labelOf).join(', ') || 'In no rule yet' },
          isOperator && {
            label: 'Actions',
            class: 'row-actions',
            cell: (row) => [button('Change', row), !named.has(row.name) && button('Remove', row)],
          },
        ]}
      />
      {dialog === 'Services' && services && <ServicesDialog services={services} onClose={close} />}
      {dialog && dialog !== 'Services' && dialog !== 'Remove' && (
        <ContactDialog isMine={dialog === 'Your phone'} contact={contact} onClose={close} />
      )}
      {dialog === 'Remove' && contact && (
        <FormDialog
          title={`Remove ${contact.name}`}
          submitLabel="Remove contact"
          isDanger
          onSubmit={() => gateway(ALERTS.removeContact, { params: { name: contact.name } }).then(onChange)}
          onClose={close}
        >
          <UsedBy contact={contact.name} remove="true" />
        </FormDialog>
      )}
    </Card>
  );
}
