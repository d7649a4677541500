import { useState } from 'preact/hooks';
import type { AlertRule } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { ACK_FOR_MS, SCOPES_TEXT } from '../../../../../core/protocol/alerts/alert-selection.ts';
import { useAlerts } from '../../alerts.tsx';
import { SelectField, TextField } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { durationMsOf, optional } from '../../input.ts';
import { Tick } from './contact-services.tsx';
import { Checklist } from './pickers.tsx';

const SEVERITIES = [
  ['critical', 'Critical'],
  ['warning', 'Warning'],
  ['info', 'Information'],
] as const;

/**
 * The rule form's fields for severity, contacts, reminders and escalation. The hook also returns `read`, which builds their part of the
 * request.
 */
export function usePolicy(rule: AlertRule | undefined, isWarning: boolean, mayBeScoped: boolean) {
  const known = useAlerts().data?.contacts ?? [];
  const names = known.map(({ name }) => name);
  const [severity, setSeverity] = useState(rule?.severity);
  const [picked, setContacts] = useState<string[]>();
  const [byScope, setByScope] = useState(rule?.notifiesScopes);
  const notifiesScopes = byScope && mayBeScoped;
  const responsible = notifiesScopes ? SCOPES_TEXT : '';
  const first = known.find(({ isDefault }) => isDefault) ?? known.find(({ staff }) => !staff);
  const isReachable = (name: string): boolean => known.some((each) => each.name === name && !each.hasLeft);
  const contacts = picked ?? (rule ? rule.contacts : first && [first.name]);
  const wordOf = (list: string): string =>
    list
      .split(',')
      .map((name) => (known.some((each) => each.name === name && each.isMine) ? 'me' : name))
      .join(' and ');
  const told = contacts?.join() ?? '';
  const tell = (others: string) => (
    <SelectField
      label="Tell"
      value={told}
      options={[...new Set([...names, told, ''])].map((list) => [
        list,
        wordOf(list) || others || responsible || 'nobody',
      ])}
      onChange={(list) => setContacts(list.split(',').filter(Boolean))}
    />
  );
  const [repeat, setRepeat] = useState(rule?.repeatMs ? exactDuration(rule.repeatMs) : '');
  const ackForMs = rule === undefined ? ACK_FOR_MS : rule.ackForMs;
  const [ackFor, setAckFor] = useState<string>();
  const [steps, setSteps] = useState(
    rule?.escalations?.map(({ contact, afterMs }) => ({ contact, after: exactDuration(afterMs) })),
  );
  const rows = [...(steps ?? []), ...(names.length > 0 ? [{ contact: '', after: '15 minutes' }] : [])];
  const options = ['', ...names].map((name) => [name, name || 'nobody'] as const);
  const read = () => ({
    severity,
    contacts,
    notifiesScopes,
    repeatMs: optional(durationMsOf, 'Remind every', repeat),
    ackForMs: ackFor === undefined ? undefined : (optional(durationMsOf, 'Acknowledgement lasts', ackFor) ?? 0),
    escalations: steps?.map(({ contact, after }) => ({ contact, afterMs: durationMsOf('After', after) })),
  });
  const fields = (
    <>
      <div class="field-row">
        <SelectField
          label="Severity"
          value={severity ?? (isWarning ? 'warning' : 'critical')}
          options={SEVERITIES}
          onChange={setSeverity}
        />
        <TextField label="Remind every" name="repeatMs" placeholder="never" value={repeat} onInput={setRepeat} />
      </div>
      <TextField
        label="Acknowledgement lasts"
        name="ackForMs"
        placeholder="until the alert ends"
        value={ackFor ?? (ackForMs ? exactDuration(ackForMs) : '')}
        onInput={setAckFor}
      />
      <Checklist label="Notify at once" all={names} checked={contacts ?? []} onChange={setContacts} />
      {mayBeScoped && <Tick label={`Notify ${SCOPES_TEXT}`} checked={!!byScope} onChange={setByScope} />}
      {notifiesScopes && (
        <p class="hint">These are the users who may see only some devices. Each hears of their own.</p>
      )}
      {rows.map((row, at) => {
        const set = (key: keyof typeof row) => (value: string) =>
          setSteps(rows.with(at, { ...row, [key]: value }).filter(({ contact }) => contact !== ''));
        const label = at === 0 ? 'If nobody acknowledges, notify' : 'Then notify';
        return (
          <div class="field-row" key={at}>
            <SelectField label={label} value={row.contact} options={options} onChange={set('contact')} />
            {row.contact !== '' && (
              <TextField label="After" name="afterMs" required value={row.after} onInput={set('after')} />
            )}
          </div>
        );
      })}
    </>
  );
  return {
    fields,
    tell,
    read,
    who: [wordOf(contacts?.filter(isReachable).join() ?? ''), responsible].filter(Boolean).join(' and '),
    later:
      steps
        ?.filter(({ contact }) => isReachable(contact))
        .map(({ contact, after }) => `${wordOf(contact)} after ${after}`) ?? [],
  };
}
