import { useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import { protectionText, triggerText } from '../../../../../core/protocol/automation-text.ts';
import type { Automation } from '../../../../../core/protocol/automations.ts';
import { gateway } from '../../api.ts';
import { Badge, Card, Empty, FormDialog, Loaded, Page, Table, Time } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { NewAutomationDialog } from './new-automation.tsx';
import { SwitchState } from './switch.tsx';

const REFRESH_MS = 2_000;
const TONES = { on: 'ok', off: 'idle', fault: 'bad', recovered: 'ok' } as const;

type Verb = 'Pause' | 'Resume' | 'Remove';

export function AutomationsPage() {
  const view = useGateway(AUTOMATIONS.view, {}, REFRESH_MS);
  const [isAdding, setAdding] = useState(false);
  const [asked, setAsked] = useState<[Verb, Automation]>();
  const [changed, setChanged] = useState<Automation>();
  const onChanged = (automation: Automation): void => {
    setChanged(automation);
    view.reload();
  };
  const listed = view.data?.automations.find(({ name }) => name === changed?.name);
  const notes = changed?.warnings.filter((text) => !listed?.warnings.includes(text)) ?? [];
  const isOperator = useIsOperator();
  const button = (verb: Verb, row: Automation) => (
    <button type="button" class="quiet" aria-label={`${verb} ${row.name}`} onClick={() => setAsked([verb, row])}>
      {verb}
    </button>
  );
  return (
    <Page
      title="Automations"
      actions={
        isOperator && (
          <button type="button" class="primary" onClick={() => setAdding(true)}>
            New automation
          </button>
        )
      }
    >
      {notes.map((text) => (
        <p role="status" key={text}>
          <Badge tone="warn">Warning</Badge> {changed?.name}: {text}
        </p>
      ))}
      <Loaded resource={view}>
        {({ automations, timeZone }) => (
          <Card title="Rules" hint={`times in ${timeZone}`}>
            <Table
              label="Automations"
              rows={automations}
              rowKey={({ name }) => name}
              empty={
                <Empty title="No automations yet.">An automation switches a plug on a reading or a schedule.</Empty>
              }
              columns={[
                { label: 'Name', cell: ({ name }) => <b>{name}</b> },
                { label: 'Switch', cell: (row) => row.switch ?? '–' },
                { label: 'State', class: 'wide', cell: (row) => <SwitchState {...row} /> },
                { label: 'On', class: 'wide', cell: triggerText },
                { label: 'If Lattice fails', cell: (row) => protectionText(row) ?? '–' },
                isOperator && {
                  label: 'Actions',
                  class: 'row-actions',
                  cell: (row) => (
                    <>
                      {button(row.isPaused || /^(locked|stopped)/.test(row.reason) ? 'Resume' : 'Pause', row)}
                      {button('Remove', row)}
                    </>
                  ),
                },
              ]}
            />
          </Card>
        )}
      </Loaded>
      <History />
      {isAdding && <NewAutomationDialog onSaved={onChanged} onClose={() => setAdding(false)} />}
      {asked && <Confirm verb={asked[0]} row={asked[1]} onDone={onChanged} onClose={() => setAsked(undefined)} />}
    </Page>
  );
}

function Confirm({
  verb,
  row,
  onDone,
  onClose,
}: {
  verb: Verb;
  row: Automation;
  onDone: (changed: Automation) => void;
  onClose: () => void;
}) {
  const submit = () => gateway(AUTOMATIONS[verb.toLowerCase() as Lowercase<Verb>], { params: row }).then(onDone);
  const effect = row.switch
    ? `${row.switch} is switched ${row.safe}, and then left alone.`
    : 'If it is on, its leave actions run.';
  return (
    <FormDialog
      title={`${verb} ${row.name}?`}
      submitLabel={verb}
      isDanger={verb === 'Remove'}
      onSubmit={submit}
      onClose={onClose}
    >
      <p>{verb === 'Resume' ? 'It may switch on at once.' : effect}</p>
    </FormDialog>
  );
}

function History() {
  const history = useGateway(AUTOMATIONS.history, { query: { limit: 200 } }, REFRESH_MS);
  return (
    <Card title="History">
      <Loaded resource={history}>
        {(events) => (
          <Table
            label="Automation history"
            rows={events}
            rowKey={(event) => JSON.stringify(event)}
            pageSize={20}
            empty={<Empty title="Nothing has been switched yet." />}
            columns={[
              { label: 'Time', cell: ({ atMs }) => <Time atMs={atMs} /> },
              { label: 'Event', cell: ({ event }) => <Badge tone={TONES[event]}>{event}</Badge> },
              { label: 'Automation', cell: ({ automation }) => automation ?? '–' },
              { label: 'Switch', cell: (event) => event.switch ?? '–' },
              { label: 'Why', class: 'wide', cell: ({ reason }) => reason },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
