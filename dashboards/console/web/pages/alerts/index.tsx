import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertDeliveries } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { missingText, toneOf } from '../../alert-tone.ts';
import { alertText, firingOf, PAGE_ALERTS, sumOf, useActiveAlerts, useAlerts } from '../../alerts.tsx';
import {
  Ago,
  Badge,
  Card,
  Empty,
  ErrorMessage,
  Facts,
  Loaded,
  Page,
  Pager,
  Table,
  Time,
} from '../../components/index.ts';
import { plainText } from '../../errors.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useUrl } from '../../router.ts';
import { useIsOperator, useIsScoped, useMayOperate } from '../../session.ts';
import { unitSystem } from '../../units.ts';
import { useHasSites } from '../chosen-site/chooser.tsx';
import { Acknowledge } from './acknowledge.tsx';
import { Contacts } from './contacts.tsx';
import { Heartbeat } from './heartbeat.tsx';
import { RuleDialog } from './rule-form.tsx';
import { Rules } from './rules.tsx';
import { SilenceDialog } from './silence.tsx';
import { useRuleLabel } from './wording.ts';

const REFRESH_MS = 4_000;
const PAGE_SIZE = 20;
const FIRING = { critical: 'Firing', warning: 'Warning', info: 'Information' };

export function AlertsPage() {
  const name = useUrl().pathname.split('/')[2];
  return name ? <RulePage key={name} name={name} /> : <AllAlerts />;
}

/** The page to which a notification links. */
function RulePage({ name }: { name: string }) {
  const [alerts, mayOperate] = [useAlerts(), useMayOperate()];
  const open = firingOf(alerts.data).filter(({ rule, isAcknowledged }) => rule === name && !isAcknowledged);
  const rules = alerts.data?.rules.filter((rule) => rule.name === name) ?? [];
  const hasSeveral = mayOperate && sumOf(open) > 1;
  return (
    <Page
      title={rules[0]?.label ?? name}
      hint={<a href="/alerts">All alerts</a>}
      actions={hasSeveral && <Acknowledge rule={name} />}
    >
      <Loaded resource={alerts}>
        {(view) =>
          rules.length === 0 ? (
            <Empty title="This rule was removed, or watches none of your devices." />
          ) : (
            <>
              <Active rule={name} onChange={alerts.reload} />
              <Rules view={{ ...view, rules }} onChange={alerts.reload} />
            </>
          )
        }
      </Loaded>
      <History rule={name} />
    </Page>
  );
}

function AllAlerts() {
  const isScoped = useIsScoped();
  const alerts = useAlerts();
  const [isAdding, setAdding] = useState(false);
  return (
    <Page
      title="Alerts"
      hint={useHasSites() && <a href="/sites">The connected sites' own alerts are under Sites</a>}
      actions={
        useIsOperator() && (
          <button type="button" class="primary" onClick={() => setAdding(true)}>
            New rule
          </button>
        )
      }
    >
      <Loaded resource={alerts}>
        {(view) => (
          <>
            {view.rules.length > 0 && <Active onChange={alerts.reload} />}
            <Rules view={view} onChange={alerts.reload} />
            <History />
            {view.contacts && <Contacts contacts={view.contacts} rules={view.rules} onChange={alerts.reload} />}
            {!isScoped && <Heartbeat />}
            {(view.rules.some(({ destinations }) => destinations.length > 0) || !!view.contacts?.length) && (
              <Notifications {...view.deliveries} />
            )}
          </>
        )}
      </Loaded>
      {isAdding && <RuleDialog onSaved={alerts.reload} onClose={() => setAdding(false)} />}
    </Page>
  );
}

function Active({ rule: name, onChange }: { rule?: string; onChange: () => void }) {
  const [offset, setOffset] = useState(0);
  const { active, total, error } = useActiveAlerts({ rule: name, offset, limit: PAGE_ALERTS });
  if (offset > 0 && offset >= total) setOffset(0);
  const [silencing, setSilencing] = useState<{ rule: string; device: string }>();
  const mayOperate = useMayOperate();
  return (
    <Card title="Active alerts">
      <ErrorMessage error={error} />
      <Table
        label="Active alerts"
        rows={active}
        rowKey={({ rule, device, metric, isMissing }) => `${rule} ${device} ${metric} ${isMissing}`}
        empty={<Empty title={total > 0 ? 'Loading…' : 'No alert is firing or pending.'} />}
        columns={[
          {
            label: 'Alert',
            class: 'wide',
            cell: ({ rule, ruleLabel = rule, state, severity, isSilenced, isFlapping, ...alert }) => (
              <>
                {state === 'firing' ? (
                  <Badge tone={toneOf([{ severity }])}>
                    {alert.isMissing ? missingText(isFlapping) : FIRING[severity ?? 'critical']}
                  </Badge>
                ) : (
                  <Badge tone="warn">Pending</Badge>
                )}{' '}
                {isFlapping && !alert.isMissing && <Badge tone="warn">Flapping</Badge>}{' '}
                {isSilenced && <Badge>Silenced</Badge>} <a href={`/alerts/${rule}`}>{ruleLabel}</a>
                <p>{alertText(alert)}</p>
              </>
            ),
          },
          {
            label: 'Answer',
            class: 'wide',
            cell: ({ ack, ...alert }) =>
              ack ? (
                <>
                  Acknowledged {ack.by && `by ${ack.by}`} <Ago atMs={ack.atMs} />
                  {ack.comment && `: ${ack.comment}`}
                  {ack.untilMs && (
                    <p class="hint">
                      Until <Time atMs={ack.untilMs} />
                    </p>
                  )}
                </>
              ) : (
                alert.state === 'firing' && (mayOperate ? <Acknowledge {...alert} /> : 'Not acknowledged')
              ),
          },
          { label: 'Began', class: 'num', cell: ({ sinceMs }) => <Ago atMs={sinceMs} /> },
          mayOperate && {
            label: 'Actions',
            class: 'row-actions',
            cell: ({ rule, ruleLabel = rule, device, label = device }) => (
              <button
                type="button"
                class="quiet"
                aria-label={`Silence ${ruleLabel} on ${label}`}
                onClick={() => setSilencing({ rule, device })}
              >
                Silence
              </button>
            ),
          },
        ]}
      />
      <Pager offset={offset} limit={PAGE_ALERTS} total={total} onChange={setOffset} />
      {silencing && <SilenceDialog {...silencing} onSaved={onChange} onClose={() => setSilencing(undefined)} />}
    </Card>
  );
}

function History({ rule: name }: { rule?: string }) {
  const [offset, setOffset] = useState(0);
  // One more event than is shown tells whether there is a next page.
  const query = { rule: name, limit: PAGE_SIZE + 1, offset: offset || undefined, units: unitSystem() };
  const history = useGateway(ALERTS.history, { query }, REFRESH_MS);
  const loaded = history.data?.length ?? 0;
  return (
    <Card title="History">
      <Loaded resource={history}>
        {(events) => (
          <Table
            label="Alert history"
            rows={events.slice(0, PAGE_SIZE)}
            rowKey={({ rule, device, metric, state, atMs }) => `${rule} ${device} ${metric} ${state} ${atMs}`}
            empty={<Empty title="No alert has fired yet." />}
            columns={[
              { label: 'Time', cell: ({ atMs }) => <Time atMs={atMs} /> },
              {
                label: 'Event',
                cell: ({ state, isSilenced, ack, escalatedTo, isEvent }) =>
                  ack || escalatedTo ? (
                    <Badge tone={ack ? 'idle' : 'warn'}>
                      {ack ? 'Acknowledged' : `Escalated to ${escalatedTo?.join(', ')}`}
                    </Badge>
                  ) : (
                    <>
                      {state === 'firing' ? (
                        <Badge tone="bad">{isEvent ? 'Happened' : 'Fired'}</Badge>
                      ) : (
                        <Badge tone="ok">Resolved</Badge>
                      )}{' '}
                      {isSilenced && <Badge>Silenced</Badge>}
                    </>
                  ),
              },
              { label: 'Rule', cell: ({ rule, ruleLabel }) => ruleLabel ?? rule },
              { label: 'Summary', class: 'wide', cell: ({ summary, text }) => text ?? summary },
            ]}
          />
        )}
      </Loaded>
      <Pager
        offset={offset}
        limit={PAGE_SIZE}
        total={offset + loaded}
        hasMore={loaded > PAGE_SIZE}
        onChange={setOffset}
      />
    </Card>
  );
}

function Notifications({ delivered, queued, retried, failed, dropped, lastError }: AlertDeliveries) {
  const labelOf = useRuleLabel();
  const counts = { Delivered: delivered, Queued: queued, Retries: retried, Failed: failed, Dropped: dropped };
  return (
    <Card title="Notifications">
      <div class="card-body">
        <Facts items={Object.entries(counts).map(([label, value]) => [label, count(value)])} />
        {lastError && (
          <p class="hint">
            Last error, <Ago atMs={lastError.atMs} />: {labelOf(lastError.rule)} to {lastError.destination}:{' '}
            {plainText(lastError.reason) || lastError.reason}
          </p>
        )}
      </div>
    </Card>
  );
}
