import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type {
  AlertCount,
  AlertRule,
  AlertsView,
  AlertUnsilence,
} from '../../../../../core/protocol/alerts/alert-rules.ts';
import {
  audienceOf,
  isForAll,
  recurrenceText,
  type SilenceTarget,
  selectionText,
  targetKey,
  targetText,
} from '../../../../../core/protocol/alerts/alert-selection.ts';
import { amountIn, asWritten } from '../../../../../core/protocol/units/conditions.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { missingText, toneOf } from '../../alert-tone.ts';
import { countsOf, sumOf } from '../../alerts.tsx';
import { gateway } from '../../api.ts';
import {
  Badge,
  Card,
  Dialog,
  Empty,
  ErrorMessage,
  FormDialog,
  Loaded,
  Table,
  Time,
  useDeviceRows,
} from '../../components/index.ts';
import { plainText } from '../../errors.ts';
import { count, exactDuration } from '../../format.ts';
import { useAction, useResource } from '../../hooks.ts';
import { useIsOperator, useIsScoped, useMayOperate } from '../../session.ts';
import { unitSystem } from '../../units.ts';
import { type Example, KINDS, RuleDialog } from './rule-form.tsx';
import { SilenceDialog } from './silence.tsx';
import { marginUnitOf, rowsFor, sentenceOf, useRuleLabel } from './wording.ts';

const PAGE_SIZE = 20;
/** A rule that covers devices by a pattern is worded with the labels and units of this many. */
const SAMPLED_MAX = 100;

export function Rules({ view, onChange }: { view: AlertsView; onChange: () => void }) {
  const [isOperator, mayOperate, isScoped] = [useIsOperator(), useMayOperate(), useIsScoped()];
  const [query, setQuery] = useState('');
  const [open, setOpen] = useState<{ dialog: 'Edit' | 'Test' | 'Silence' | 'Remove'; rule: string }>();
  const named = view.rules.flatMap(({ devices, exclude, silences }) => [
    ...devices,
    ...exclude,
    ...silences.map(({ device }) => device),
  ]);
  const [action, labelOf, rows = []] = [useAction(), useRuleLabel(), useDeviceRows(named, { limit: SAMPLED_MAX })];
  const nameOf = (device: string): string => rows.find(({ id }) => id === device)?.name ?? device;
  const close = (): void => setOpen(undefined);
  const remove = (name: string) => gateway(ALERTS.remove, { params: { name } }).then(onChange);
  const active = Map.groupBy(countsOf(view), ({ rule }) => rule);
  const edited = open?.dialog === 'Edit' && view.rules.find(({ name }) => name === open.rule);
  const button = (label: string, name: string, onClick: () => void) => (
    <button type="button" class="quiet" aria-label={`${label} ${labelOf(name)}`} onClick={onClick}>
      {label}
    </button>
  );
  const mayEnd = (target: SilenceTarget): boolean => mayOperate && !(isScoped && isForAll(target));
  const unsilence = (name: string, query: AlertUnsilence) =>
    action.run(() => gateway(ALERTS.unsilence, { params: { name }, query }).then(onChange));
  const recurring = ({ name, recurringSilences = [], timeZone }: AlertRule) =>
    recurringSilences.map((silence) => {
      const { device, location, where, between, reason } = silence;
      const which = { between, device: location && device === '*' ? undefined : device, location, where };
      return (
        <p key={targetKey(silence) + between} class="hint">
          Silenced{targetText(silence, nameOf)} {recurrenceText(silence)} ({timeZone}){reason && `: ${reason}`}{' '}
          {mayEnd(silence) && button('End', `${between} of ${name}`, () => unsilence(name, which))}
        </p>
      );
    });
  const actions = ({ name, silences }: AlertRule) => (
    <>
      {isOperator && button('Edit', name, () => setOpen({ dialog: 'Edit', rule: name }))}
      {isOperator && button('Test', name, () => setOpen({ dialog: 'Test', rule: name }))}
      {button('Silence', name, () => setOpen({ dialog: 'Silence', rule: name }))}
      {silences.some(mayEnd) && button('Unsilence', name, () => unsilence(name, {}))}
      {isOperator && button('Remove', name, () => setOpen({ dialog: 'Remove', rule: name }))}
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
          `${rule.label ?? rule.name} ${rule.when} ${selectionText(rule, nameOf)}`
            .toLowerCase()
            .includes(query.toLowerCase()),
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
          { label: 'Name', cell: ({ name, label = name }) => <a href={`/alerts/${name}`}>{label}</a> },
          {
            label: 'Condition',
            class: 'wide',
            cell: (rule) => [
              <Condition key="when" rule={rule} rows={rowsFor(rule.devices, rows)} nameOf={nameOf} />,
              recurring(rule),
            ],
          },
          { label: 'State', cell: (rule) => <State rule={rule} alerts={active.get(rule.name) ?? []} /> },
          { label: 'Devices', cell: (rule) => selectionText(rule, nameOf).replace(/^\*(?= |$)/, 'all') },
          !isScoped && {
            label: 'Notifies',
            class: 'wide',
            cell: (rule) => audienceOf(rule, exactDuration).join(', ') || 'Nobody is notified, except over MQTT',
          },
          mayOperate && { label: 'Actions', class: 'row-actions', cell: actions },
        ]}
      />
      {edited && <RuleDialog rule={edited} onSaved={onChange} onClose={close} />}
      {open?.dialog === 'Test' && <TestDialog rule={open.rule} onClose={close} />}
      {open?.dialog === 'Silence' && <SilenceDialog rule={open.rule} onSaved={onChange} onClose={close} />}
      {open?.dialog === 'Remove' && (
        <FormDialog
          title={`Remove ${labelOf(open.rule)}?`}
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

function Condition(props: { rule: AlertRule; rows: readonly DeviceRow[]; nameOf: (device: string) => string }) {
  const { rule, rows, nameOf } = props;
  const { when, until, forMs, hysteresis, warnings, silences } = rule;
  const worded = (text: string) =>
    sentenceOf(text, rows) ?? KINDS[text as Example]?.[0] ?? asWritten(text, unitSystem());
  return (
    <>
      {worded(when)}
      {forMs > 0 && ` for ${exactDuration(forMs)}`}
      {until && [' until ', worded(until)]}
      {hysteresis > 0 && /[<>]/.test(when) && (
        <span class="hint"> · ends when back by {amountIn(marginUnitOf(when, rows), hysteresis)}</span>
      )}
      {warnings.map((text) => (
        <p key={text} class="hint warning">
          {plainText(text)}
        </p>
      ))}
      {silences.map(({ untilMs, by, reason, ...target }) => (
        <p key={targetKey(target) + untilMs} class="hint">
          Silenced{targetText(target, nameOf)} until <Time atMs={untilMs} /> by {by}
          {reason && `: ${reason}`}
        </p>
      ))}
    </>
  );
}

function State({ rule, alerts }: { rule: AlertRule; alerts: AlertCount[] }) {
  if (rule.isUnmatched && alerts.length === 0) return <Badge>Nothing to watch</Badge>;
  const firing = sumOf(alerts.filter(({ state, isMissing }) => state === 'firing' && !isMissing));
  if (firing > 0) return <Badge tone={toneOf(alerts)}>{count(firing)} firing</Badge>;
  if (alerts.some(({ state }) => state === 'firing'))
    return <Badge tone={toneOf(alerts)}>{missingText(alerts.every(({ isFlapping }) => isFlapping))}</Badge>;
  return alerts.length > 0 ? <Badge tone="warn">{count(sumOf(alerts))} pending</Badge> : <Badge tone="ok">OK</Badge>;
}

function TestDialog({ rule, onClose }: { rule: string; onClose: () => void }) {
  const test = useResource(rule, () => gateway(ALERTS.test, { params: { name: rule } }));
  return (
    <Dialog title={`Test notification for ${useRuleLabel()(rule)}`} onClose={onClose}>
      <div class="form" aria-live="polite">
        <Loaded resource={test}>
          {({ results }) =>
            results.map(({ destination, ok, reason }, index) => (
              <p key={index}>
                <Badge tone={ok ? 'ok' : 'bad'}>{ok ? 'Delivered' : 'Failed'}</Badge> {destination}
                {reason && `: ${plainText(reason) || reason}`}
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
