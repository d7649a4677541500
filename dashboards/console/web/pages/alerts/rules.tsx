import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertRule, AlertsView } from '../../../../../core/protocol/alert-rules.ts';
import { selectionText } from '../../../../../core/protocol/alert-selection.ts';
import { gateway } from '../../api.ts';
import { Badge, Card, Dialog, Empty, ErrorMessage, FormDialog, Loaded, Table, Time } from '../../components/index.ts';
import { count, exactDuration } from '../../format.ts';
import { useAction, useResource } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { RuleDialog } from './rule-form.tsx';
import { SilenceDialog } from './silence.tsx';

const PAGE_SIZE = 20;

export function Rules({ view, onChange }: { view: AlertsView; onChange: () => void }) {
  const isOperator = useIsOperator();
  const [query, setQuery] = useState('');
  const [open, setOpen] = useState<{ dialog: 'Edit' | 'Test' | 'Silence' | 'Remove'; rule: string }>();
  const action = useAction();
  const close = (): void => setOpen(undefined);
  const remove = (name: string) => gateway(ALERTS.remove, { params: { name } }).then(onChange);
  const active = Map.groupBy(view.active, ({ rule }) => rule);
  const edited = open?.dialog === 'Edit' && view.rules.find(({ name }) => name === open.rule);
  const button = (label: string, name: string, onClick: () => void) => (
    <button type="button" class="quiet" aria-label={`${label} ${name}`} onClick={onClick}>
      {label}
    </button>
  );
  const actions = ({ name, silences }: AlertRule) => (
    <>
      {button('Edit', name, () => setOpen({ dialog: 'Edit', rule: name }))}
      {button('Test', name, () => setOpen({ dialog: 'Test', rule: name }))}
      {silences.length > 0
        ? button('Unsilence', name, () =>
            action.run(() => gateway(ALERTS.unsilence, { params: { name } }).then(onChange)),
          )
        : button('Silence', name, () => setOpen({ dialog: 'Silence', rule: name }))}
      {button('Remove', name, () => setOpen({ dialog: 'Remove', rule: name }))}
    </>
  );
  const search = (view.rules.length > PAGE_SIZE || query !== '') && (
    <input
      type="search"
      aria-label="Search rules"
      placeholder="Search rules"
      value={query}
      onInput={(event) => setQuery(event.currentTarget.value)}
    />
  );
  return (
    <Card title="Rules" actions={search}>
      <ErrorMessage error={action.error} />
      <Table
        label="Rules"
        rows={view.rules.filter((rule) =>
          `${rule.name} ${rule.when} ${selectionText(rule)}`.toLowerCase().includes(query.toLowerCase()),
        )}
        rowKey={({ name }) => name}
        pageSize={PAGE_SIZE}
        empty={
          query === '' ? (
            <Empty title="No rules yet">
              <p>
                A rule notifies you when a value crosses a threshold, a device goes silent or a node is down.{' '}
                {isOperator ? 'Choose New rule to add one.' : 'An operator can add one.'}
              </p>
            </Empty>
          ) : (
            <Empty title="No rule matches." />
          )
        }
        columns={[
          { label: 'Name', cell: ({ name }) => <b>{name}</b> },
          { label: 'Condition', class: 'wide', cell: (rule) => <Condition rule={rule} /> },
          { label: 'State', cell: ({ name }) => <State alerts={active.get(name) ?? []} /> },
          { label: 'Devices', cell: (rule) => selectionText(rule).replace(/^\*(?= |$)/, 'all') },
          {
            label: 'Notifies',
            cell: ({ destinations }) => [...destinations.map(({ label }) => label), 'MQTT'].join(', '),
          },
          isOperator && { label: 'Actions', class: 'row-actions', cell: actions },
        ]}
      />
      {edited && <RuleDialog rule={edited} onSaved={onChange} onClose={close} />}
      {open?.dialog === 'Test' && <TestDialog rule={open.rule} onClose={close} />}
      {open?.dialog === 'Silence' && <SilenceDialog rule={open.rule} onSaved={onChange} onClose={close} />}
      {open?.dialog === 'Remove' && (
        <FormDialog
          title={`Remove ${open.rule}?`}
          submitLabel="Remove rule"
          isDanger
          onSubmit={() => remove(open.rule)}
          onClose={close}
        >
          <p>The rule stops notifying. Its history is kept.</p>
        </FormDialog>
      )}
    </Card>
  );
}

function Condition({ rule: { when, until, forMs, hysteresis, warnings, silences } }: { rule: AlertRule }) {
  return (
    <>
      <code>{when}</code>
      {forMs > 0 && ` for ${exactDuration(forMs)}`}
      {until && (
        <>
          {' '}
          until <code>{until}</code>
        </>
      )}
      {hysteresis > 0 && <span class="hint"> · hysteresis {hysteresis}</span>}
      {warnings.map((text) => (
        <p key={text} class="hint warning">
          {text}
        </p>
      ))}
      {silences.map(({ device, untilMs, by, reason }) => (
        <p key={device} class="hint">
          Silenced {device !== '*' && `for ${device} `}until <Time atMs={untilMs} /> by {by}
          {reason && `: ${reason}`}
        </p>
      ))}
    </>
  );
}

function State({ alerts }: { alerts: AlertsView['active'] }) {
  const firing = alerts.filter(({ state }) => state === 'firing').length;
  if (firing > 0) return <Badge tone="bad">{count(firing)} firing</Badge>;
  return alerts.length > 0 ? <Badge tone="warn">{count(alerts.length)} pending</Badge> : <Badge tone="ok">OK</Badge>;
}

function TestDialog({ rule, onClose }: { rule: string; onClose: () => void }) {
  const test = useResource(rule, () => gateway(ALERTS.test, { params: { name: rule } }));
  return (
    <Dialog title={`Test notification for ${rule}`} onClose={onClose}>
      <div class="form" aria-live="polite">
        <Loaded resource={test}>
          {({ results }) =>
            results.map(({ destination, ok, reason }, index) => (
              <p key={index}>
                <Badge tone={ok ? 'ok' : 'bad'}>{ok ? 'Delivered' : 'Failed'}</Badge> {destination}
                {reason && `: ${reason}`}
              </p>
            ))
          }
        </Loaded>
      </div>
      <div class="form">
        <div class="actions">
          <button type="button" class="quiet" onClick={onClose}>
            Close
          </button>
        </div>
      </div>
    </Dialog>
  );
}
