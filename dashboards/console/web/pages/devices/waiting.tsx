import { useState } from 'preact/hooks';
import { cautionText } from '../../../../../core/operations/enrolment.text.ts';
import { ENROLMENT, type WaitingPi } from '../../../../../core/operations/enrolment.ts';
import { gateway } from '../../api.ts';
import { Ago, Card, FormDialog, Table, TextField } from '../../components/index.ts';
import { LocationField } from '../../components/locations.tsx';
import { useGateway } from '../../hooks.ts';

/** The Pis from fleet images that wait for an operator. Renders nothing without any. */
export function WaitingPis() {
  const { data: waiting = [], reload } = useGateway(ENROLMENT.list, {}, 5_000);
  const [approving, setApproving] = useState<WaitingPi[]>();
  const [rejecting, setRejecting] = useState<WaitingPi>();
  const plain = waiting.filter((pi) => !cautionText(pi));
  const close = (): void => {
    setApproving(undefined);
    setRejecting(undefined);
    reload();
  };
  if (waiting.length === 0 && !approving && !rejecting) return null;
  const approveAll = plain.length > 1 && (
    <button type="button" class="quiet" onClick={() => setApproving(plain)}>
      Approve {plain.length} Pis
    </button>
  );
  return (
    <Card id="waiting" title="Waiting for approval" actions={approveAll}>
      {approving && <ApproveDialog pis={approving} onClose={close} />}
      {rejecting && (
        <FormDialog
          title={`Reject ${rejecting.device}?`}
          submitLabel="Reject"
          isDanger
          onSubmit={() => gateway(ENROLMENT.reject, { params: { id: rejecting.id } })}
          onClose={close}
        >
          <p>It can ask again only from a newly flashed card.</p>
        </FormDialog>
      )}
      <Table
        label="Pis that wait for approval"
        rows={waiting}
        pageSize={10}
        rowKey={({ id }) => id}
        columns={[
          {
            label: 'Pi',
            cell: (pi) => (
              <>
                {pi.device}
                {cautionText(pi) && <div class="hint">{`${cautionText(pi)} Its status shows the id ${pi.id}.`}</div>}
              </>
            ),
          },
          { label: 'Fleet', cell: ({ fleet }) => fleet },
          { label: 'Address', cell: ({ address }) => address },
          { label: 'Asked', class: 'num', cell: ({ sinceMs }) => <Ago atMs={sinceMs} /> },
          {
            label: 'Actions',
            class: 'row-actions',
            cell: (pi) => (
              <>
                <button
                  type="button"
                  class="primary"
                  aria-label={`Approve ${pi.device}`}
                  onClick={() => setApproving([pi])}
                >
                  Approve
                </button>{' '}
                <button type="button" class="quiet" aria-label={`Reject ${pi.device}`} onClick={() => setRejecting(pi)}>
                  Reject
                </button>
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}

/** Sends only the fields that were filled in, so that a replaced device keeps its own. */
function ApproveDialog({ pis, onClose }: { pis: WaitingPi[]; onClose: () => void }) {
  const only = pis.length === 1 ? pis[0] : undefined;
  const [[name, setName], [label, setLabel]] = [useState(''), useState('')];
  const [location, setLocation] = useState<string>();
  const [done] = useState(new Set<string>());
  const approve = async (): Promise<void> => {
    for (const { id, replaces } of pis.filter((pi) => !done.has(pi.id))) {
      const body = {
        name: name.trim() || undefined,
        label: label || undefined,
        location,
        replace: replaces !== undefined,
      };
      done.add((await gateway(ENROLMENT.approve, { params: { id }, body })).id);
    }
  };
  return (
    <FormDialog
      title={`Approve ${only?.device ?? `${pis.length} Pis`}`}
      submitLabel={only?.replaces ? 'Replace the login' : 'Approve'}
      isDanger={only?.replaces !== undefined}
      onSubmit={approve}
      onClose={onClose}
    >
      {only && cautionText(only) && <p>{cautionText(only)}</p>}
      {only && (
        <>
          <TextField
            label="Name"
            hint="Letters, digits, dots, dashes and underscores."
            placeholder={only.replaces ?? only.device}
            maxLength={64}
            value={name}
            onInput={setName}
          />
          <TextField
            label="Label"
            hint="Shown in place of the name."
            maxLength={100}
            value={label}
            onInput={setLabel}
          />
        </>
      )}
      <LocationField
        value={location ?? (only && !only.replaces ? only.location : undefined) ?? ''}
        placeholder={only ? 'Pick one, or type a new one' : "Each gets its fleet's location"}
        onInput={setLocation}
      />
    </FormDialog>
  );
}
