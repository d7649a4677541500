import { useState } from 'preact/hooks';
import type { AlertRule } from '../../../../../core/protocol/alerts/alert-rules.ts';
import {
  ACK_FOR_MS,
  defaultSeverity,
  NOBODY,
  repeatMsOf,
  SCOPES_TEXT,
} from '../../../../../core/protocol/alerts/alert-selection.ts';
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

const repeatText = (ms: number): string => (ms === 0 ? 'never' : exactDuration(ms));

/**
 * The rule form's fields for severity, contacts, reminders and escalation. The hook also returns `read`, which builds their part of the
 * request. `direct` names the rule's own destinations.
 */
export function usePolicy(rule: AlertRule | undefined, kind: string, mayBeScoped: boolean, direct: string) {
  const known = useAlerts().data?.contacts ?? [];
  const names = known.map(({ name }) => name);
  const [severity, setSeverity] = useState(rule?.severity);
  const [picked, setContacts] = useState<string[]>();
  const [byScope, setByScope] = useState(rule?.notifiesScopes);
  const notifiesScopes = byScope && mayBeScoped;
  const responsible = notifiesScopes ? SCOPES_TEXT : '';
  const isReachable = (name: string): boolean => known.some((each) => each.name === name && !each.hasLeft);
  const contacts = picked ?? rule?.contacts;
  const wordOf = (list: string): string =>
    list
      .split(',')
      .map((name) => (known.some((each) => each.name === name && each.isMine) ? 'me' : name))
      .join(' and ');
  const [repeat, setRepeat] = useState(rule?.repeatMs === undefined ? '' : repeatText(rule.repeatMs));
  const shownSeverity = severity ?? defaultSeverity(kind);
  const ackForMs = rule === undefined ? ACK_FOR_MS : rule.ackForMs;
  const [ackFor, setAckFor] = useState<string>();
  const [steps, setSteps] = useState(
    rule?.escalations?.map(({ contact, afterMs }) => ({ contact, after: exactDuration(afterMs) })),
  );
  const [told, others] = [contacts?.join() ?? '', direct || responsible];
  const isLeftToSite = !others && !steps?.length;
  const siteWord = (isLeftToSite && wordOf(known.find(({ isDefault }) => isDefault)?.name ?? '')) || '';
  const unnamed =
    others ||
    (!isLeftToSite ? 'no one at first' : siteWord ? `${siteWord} (the site’s contact)` : 'the site’s contact');
  const tell = (
    <SelectField
      label="Tell"
      value={told}
      options={[...new Set(['', ...names, told, ...(isLeftToSite ? [NOBODY] : [])])].map((list) => [
        list,
        wordOf(list) || unnamed,
      ])}
      onChange={(list) => setContacts(list.split(',').filter(Boolean))}
    />
  );
  const rows = [...(steps ?? []), ...(names.length > 0 ? [{ contact: '', after: '' }] : [])];
  const options = ['', ...names].map((name) => [name, name || 'nobody'] as const);
  const read = () => ({
    severity,
    contacts,
    notifiesScopes,
    repeatMs: /^\s*(?:never|off|0)\s*$/i.test(repeat) ? 0 : optional(durationMsOf, 'Remind every', repeat),
    ackForMs: ackFor === undefined ? undefined : (optional(durationMsOf, 'Acknowledgement lasts', ackFor) ?? 0),
    escalations: steps?.map(({ contact, after }) => ({ contact, afterMs: durationMsOf('After', after) })),
  });
  const fields = (
    <>
      <div class="field-row">
        <SelectField label="Severity" value={shownSeverity} options={SEVERITIES} onChange={setSeverity} />
        <TextField
          label="Remind every"
          name="repeatMs"
          placeholder={repeatText(repeatMsOf({ severity: shownSeverity }))}
          hint="A duration, or never."
          value={repeat}
          onInput={setRepeat}
        />
      </div>
      <TextField
        label="Acknowledgement lasts"
        name="ackForMs"
        placeholder="until the alert ends"
        value={ackFor ?? (ackForMs ? exactDuration(ackForMs) : '')}
        onInput={setAckFor}
      />
      <Checklist
        label="Notify at once"
        all={names}
        checked={contacts?.filter((name) => names.includes(name)) ?? []}
        onChange={setContacts}
      />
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
              <TextField
                label="After"
                name="afterMs"
                placeholder="such as 15 minutes"
                required
                value={row.after}
                onInput={set('after')}
              />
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
    who: [told ? wordOf(contacts?.filter(isReachable).join() ?? '') : siteWord, responsible]
      .filter(Boolean)
      .join(' and '),
    later:
      steps
        ?.filter(({ contact }) => isReachable(contact))
        .map(({ contact, after }) => `${wordOf(contact)} after ${after || '…'}`) ?? [],
  };
}
