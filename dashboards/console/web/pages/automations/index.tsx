import { useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import { finalState } from '../../../../../core/protocol/automations/automation-runs.ts';
import type { Automation } from '../../../../../core/protocol/automations/automations.ts';
import { protectionText } from '../../../../../core/protocol/wording/automation-text.ts';
import { gateway } from '../../api.ts';
import { Badge, Card, Empty, FormDialog, Loaded, Page, Table, Time, useDeviceChoices } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { needsResume, reasonText, warningTexts } from './facts.ts';
import type { Rows } from './form.ts';
import { RuleDialog } from './rule-dialog.tsx';
import { SwitchState } from './switch.tsx';
import { ruleText, switchText } from './words.ts';

const REFRESH_MS = 2_000;
const TONES = { on: 'ok', off: 'idle', fault: 'bad', recovered: 'ok' } as const;

type Verb = 'Pause' | 'Resume' | 'Remove';

const labelOf = (rule: Automation | undefined): string | undefined => rule?.label ?? rule?.name;

export function AutomationsPage() {
  const view = useGateway(AUTOMATIONS.view, {}, REFRESH_MS);
  const [chosen, setChosen] = useState<string>();
  const named = view.data?.automations.flatMap((each) => [each.switch?.split(':')[0], ...(each.devices ?? [])]) ?? [];
  const [devices, search] = useDeviceChoices([chosen, ...named]);
  const rows = devices ?? [];
  const [[verb, rule], setAsked] = useState<[(Verb | 'Edit')?, Automation?]>([]);
  const [changed, setChanged] = useState<Automation>();
  const onChanged = (automation: Automation): void => {
    setChanged(automation);
    view.reload();
  };
  const dialog = { rows, onSaved: onChanged, onClose: () => setAsked([]) };
  const listed = view.data?.automations.find(({ name }) => name === changed?.name);
  const notes = warningTexts(changed ?? {}, rows).filter((text) => !warningTexts(listed ?? {}, rows).includes(text));
  const isOperator = useIsOperator();
  const button = (verb: Verb | 'Edit', row: Automation) => (
    <button type="button" class="quiet" aria-label={`${verb} ${labelOf(row)}`} onClick={() => setAsked([verb, row])}>
      {verb}
    </button>
  );
  return (
    <Page
      title="Automations"
      actions={
        isOperator && (
          <button type="button" class="primary" onClick={() => setAsked(['Edit'])}>
            New automation
          </button>
        )
      }
    >
      {notes.map((text) => (
        <p role="status" key={text}>
          <Badge tone="warn">Warning</Badge> {labelOf(changed)}: {text}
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
                { label: 'Name', cell: (row) => <b>{labelOf(row)}</b> },
                { label: 'Rule', class: 'wide', cell: (row) => ruleText(row, rows) },
                { label: 'State', class: 'wide', cell: (row) => <SwitchState {...row} rows={rows} /> },
                { label: 'If Lattice fails', cell: (row) => protectionText(row) ?? '–' },
                isOperator && {
                  label: 'Actions',
                  class: 'row-actions',
                  cell: (row) => (
                    <>
                      {button('Edit', row)}
                      {button(needsResume(row) ? 'Resume' : 'Pause', row)}
                      {button('Remove', row)}
                    </>
                  ),
                },
              ]}
            />
          </Card>
        )}
      </Loaded>
      <History rows={rows} rules={view.data?.automations ?? []} />
      {verb === 'Edit' && devices && view.data && (
        <RuleDialog rule={rule} view={view.data} search={search} onChoose={setChosen} {...dialog} />
      )}
      {verb && verb !== 'Edit' && rule && <Confirm verb={verb} row={rule} {...dialog} />}
    </Page>
  );
}

function Confirm(props: { verb: Verb; row: Automation; rows: Rows; onSaved(rule: Automation): void; onClose(): void }) {
  const { verb, row, rows, onSaved, onClose } = props;
  const submit = () => gateway(AUTOMATIONS[verb.toLowerCase() as Lowercase<Verb>], { params: row }).then(onSaved);
  const effect = row.switch
    ? `${switchText(row.switch, rows)} is turned ${finalState(row)}, and then left alone.`
    : 'If it is on, its leave actions run.';
  return (
    <FormDialog
      title={`${verb} ${labelOf(row)}?`}
      submitLabel={verb}
      isDanger={verb === 'Remove'}
      onSubmit={submit}
      onClose={onClose}
    >
      <p>{verb === 'Resume' ? 'It may switch on at once.' : effect}</p>
    </FormDialog>
  );
}

function History({ rows, rules }: { rows: Rows; rules: Automation[] }) {
  const labels = new Map(rules.map(({ name, label }) => [name, label]));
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
              { label: 'Automation', cell: ({ automation = '–' }) => labels.get(automation) ?? automation },
              { label: 'Switch', cell: (event) => switchText(event.switch ?? '–', rows) },
              { label: 'Why', class: 'wide', cell: (event) => reasonText(event, rows) },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
