import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type ListedUser, USERS } from '../../../../../core/operations/users.ts';
import { gateway } from '../../api.ts';
import { shareUrl } from '../../base.ts';
import { Badge, Card, CodeBlock, Dialog, FormDialog, Loaded, Table } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useSession } from '../../session.ts';
import { type Access, AccessDialog } from './access.tsx';

export const LINK_USER = 'login link';
export const hasOwnPassword = (username = '') =>
  ![LINK_USER, 'reader'].includes(username) && !username.endsWith('@sso');
export const ROLES: Record<string, string> = {
  operator: 'Operator',
  staff: 'Staff',
  reader: 'Reader',
  client: 'MQTT only',
};

const OPERATOR_ADVICE =
  "An operator may have kept the site's secrets, as in a backup. To replace them, run on a node: lattice key reset";

export function Missed({ count = 0 }: { count: number | undefined }) {
  return count > 0 && <p class="fault">An offline node keeps the old password until it is online again.</p>;
}

export function Users() {
  const users = useGateway(USERS.list, {});
  const me = useSession()?.username;
  const [dialog, setDialog] = useState<VNode>();
  const [secret, setSecret] = useState<{ title: string; text: string; hint?: string; missed?: string[] }>();
  const onClose = (): void => {
    setDialog(undefined);
    users.reload();
  };
  const button = (label: string, opens: VNode, username = '') => (
    <button type="button" class="quiet" aria-label={`${label} ${username}`} onClick={() => setDialog(opens)}>
      {label}
    </button>
  );
  const form = (label: string, onSubmit: (access: Access) => Promise<unknown>, user?: ListedUser) =>
    button(label, <AccessDialog {...{ label, user, onSubmit, onClose }} />, user?.username);
  const showPassword = (username: string, { password, missed }: { password: string; missed: string[] }) =>
    setSecret({ title: `Password of ${username}`, text: password, missed });
  const add = async (body: Access) => showPassword(body.username, await gateway(USERS.add, { body }));
  const invite = async (body: Access): Promise<void> => {
    const { path, expiresMs } = await gateway(USERS.invite, { body });
    const hint = `Send it to ${body.username}, who then chooses a password. It works once, until ${dateAndTime(expiresMs)}.`;
    setSecret({ title: 'Invitation link', text: shareUrl(path), hint });
  };
  const actionsOf = (user: ListedUser) => {
    const { username, role, isSso, invitedUntilMs } = user;
    const params = { username };
    const confirm = (label: string, text: string, onSubmit: () => Promise<unknown>) => {
      const props = { title: `${label}: ${username}`, submitLabel: label, isDanger: true, onSubmit, onClose };
      return button(label, <FormDialog {...props}>{text}</FormDialog>, username);
    };
    if (username === me) return <a href="/account">Your account</a>;
    if (invitedUntilMs)
      return confirm('Withdraw', 'The link stops working.', () => gateway(USERS.withdraw, { params }));
    const isFixed = isSso || role === 'client' || username === 'operator' || username === 'reader';
    const reset = async () => showPassword(username, await gateway(USERS.reset, { params }));
    const effect = 'This logs the user out everywhere, and disconnects programs that use the password.';
    const advice = ` Their board links and contacts stop working.${role === 'operator' ? ` ${OPERATOR_ADVICE}` : ''}`;
    return [
      !isFixed && form('Edit', ({ role, scope }) => gateway(USERS.set, { params, body: { role, scope } }), user),
      !isSso && confirm('Reset password', effect, reset),
      username !== 'operator' && confirm('Remove', effect + advice, () => gateway(USERS.remove, { params })),
    ];
  };
  const isLink = me === LINK_USER;
  const hint = isLink && <a href="/login?next=/settings">Log in with a password to change users</a>;
  return (
    <Card title="Users" id="users" hint={hint} actions={!isLink && [form('Invite', invite), form('Add user', add)]}>
      <Loaded resource={users}>
        {(rows) => (
          <Table
            label="Users"
            rows={rows}
            rowKey={({ username }) => username}
            pageSize={25}
            columns={[
              { label: 'User', cell: (user) => [user.username, ' ', noteOf(user)] },
              { label: 'Role', cell: ({ role }) => ROLES[role] },
              { label: 'Sees', cell: seenBy },
              !isLink && { label: 'Actions', class: 'row-actions', cell: actionsOf },
            ]}
          />
        )}
      </Loaded>
      {dialog}
      {secret && !dialog && (
        <Dialog title={secret.title} onClose={() => setSecret(undefined)}>
          <form class="form" method="dialog">
            <CodeBlock text={secret.text} label={secret.title} />
            <p class="hint">Shown only once. {secret.hint}</p>
            <Missed count={secret.missed?.length} />
            <button type="submit" class="primary">
              Done
            </button>
          </form>
        </Dialog>
      )}
    </Card>
  );
}

const noteOf = ({ isSso, invitedUntilMs }: ListedUser) =>
  (isSso || invitedUntilMs) && <Badge>{isSso ? 'Single sign-on' : 'Invited'}</Badge>;

function seenBy({ role, scope }: ListedUser): string {
  if (scope === undefined) return role === 'client' ? 'Its topics' : 'All devices';
  return (
    [...(scope.sites ?? []).map((site) => `Site ${site}`), ...scope.locations, ...scope.devices].join(', ') ||
    'No devices'
  );
}
