import { useState } from 'preact/hooks';
import { SETTINGS } from '../../../../../core/operations/settings.ts';
import type { UnitSystem } from '../../../../../core/protocol/units/display.ts';
import { api, gateway, queryString, renewSession } from '../../api.ts';
import {
  Badge,
  Card,
  ErrorMessage,
  Field,
  FormDialog,
  Loaded,
  Page,
  Table,
  UnitsField,
} from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useAction, useApi } from '../../hooks.ts';
import { FieldError } from '../../input.ts';
import { useUrl } from '../../router.ts';
import { useSession } from '../../session.ts';
import { chosenUnits } from '../../units.ts';
import { RecoveryCodeCard } from './recovery-code.tsx';
import { hasOwnPassword, Missed, ROLES } from './users.tsx';

type Row = { id: string; browser: string; openedMs: number; isLong: boolean; isCurrent: boolean };

export function AccountPage() {
  const { username = '', role = '' } = useSession() ?? {};
  const { searchParams } = useUrl();
  const sessions = useApi<Row[]>('/api/account/sessions');
  const [isChanging, setChanging] = useState(false);
  const [ended, setEnded] = useState<{ isEverywhere: boolean }>();
  const action = useAction();
  const end = async (id?: string) =>
    setEnded(await api<typeof ended>('/api/account/sessions/end', { body: { id } }).finally(sessions.reload));
  const button = (label: string, onClick: () => void) => (
    <button type="button" class="quiet" onClick={onClick}>
      {label}
    </button>
  );
  const ender = (label: string, id?: string) => button(label, () => action.run(() => end(id)));
  const change = hasOwnPassword(username) && button('Change password', () => setChanging(true));
  return (
    <Page title="Your account" hint={username && `${username} · ${ROLES[role]}`} actions={change}>
      {searchParams.has('changed') && (
        <p role="status">Your password is changed, and your other sessions have ended.</p>
      )}
      <Missed count={Number(searchParams.get('changed'))} />
      {role === 'operator' && hasOwnPassword(username) && <RecoveryCodeCard />}
      <UnitsCard />
      <Card title="Where you are signed in" actions={(sessions.data?.length ?? 0) > 1 && ender('End all others')}>
        <ErrorMessage error={action.error} />
        {ended?.isEverywhere === false && (
          <p role="status">Ended on this node. Other nodes follow when they can be reached.</p>
        )}
        <Loaded resource={sessions}>
          {(rows) => (
            <Table
              label="Sessions"
              rows={rows}
              rowKey={({ id }) => id}
              columns={[
                { label: 'Browser', cell: ({ browser }) => browser },
                { label: 'Signed in', cell: ({ openedMs }) => dateAndTime(openedMs) },
                { label: 'For', cell: ({ isLong }) => (isLong ? '180 days' : '12 hours') },
                {
                  label: 'Actions',
                  class: 'row-actions',
                  cell: ({ id, isCurrent }) => (isCurrent ? <Badge tone="ok">This browser</Badge> : ender('End', id)),
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
      {isChanging && <PasswordDialog onClose={() => setChanging(false)} />}
    </Page>
  );
}

function UnitsCard() {
  const action = useAction();
  const [picked, setPicked] = useState<UnitSystem | null>();
  const choose = (units: UnitSystem | null): void =>
    action.run(async () => {
      setPicked(units);
      await gateway(SETTINGS.setUnits, { body: { units } });
      chosenUnits.own = units;
    });
  const isSaved = picked !== undefined && !action.isBusy && !action.error;
  return (
    <Card>
      <div class="card-body form">
        <UnitsField
          hint={`${isSaved ? 'Saved. ' : ''}For your pages and forms, on every device that you sign in on.`}
          unset={`Same as the site (${chosenUnits.site === 'us' ? 'US' : 'metric'})`}
          value={action.isBusy ? picked : chosenUnits.own}
          onChange={choose}
        />
        <ErrorMessage error={action.error} />
      </div>
    </Card>
  );
}

function PasswordDialog({ onClose }: { onClose: () => void }) {
  const [form, setForm] = useState({ current: '', password: '', again: '' });
  const submit = async (): Promise<void> => {
    const { again, ...body } = form;
    if (again !== body.password) throw new FieldError('again', 'The two new passwords differ.');
    const { missed } = await renewSession<{ missed: string[] }>('/api/account/password', body);
    location.assign(queryString({ changed: missed.length }));
  };
  const field = (key: keyof typeof form, label: string) => {
    const rules =
      key === 'current' ? { autocomplete: 'current-password' } : { autocomplete: 'new-password', minLength: 8 };
    const onInput = (event: { currentTarget: HTMLInputElement }) =>
      setForm({ ...form, [key]: event.currentTarget.value });
    return (
      <Field label={label} name={key}>
        {(control) => <input {...control} {...rules} type="password" required onInput={onInput} />}
      </Field>
    );
  };
  return (
    <FormDialog title="Change your password" submitLabel="Save" onSubmit={submit} onClose={onClose}>
      {field('current', 'Current password')}
      {field('password', 'New password (8 characters or more)')}
      {field('again', 'New password again')}
    </FormDialog>
  );
}
