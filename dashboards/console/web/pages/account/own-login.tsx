import { useState } from 'preact/hooks';
import { renewSession } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';
import { useSession } from '../../session.ts';
import { useFields } from '../backups/parts.tsx';
import { LINK_USER } from './users.tsx';

/** Adds an operator, and continues as that user. */
export function OwnLoginDialog({ onClose }: { onClose: () => void }) {
  const { values, bind } = useFields({ current: '', username: 'owner', password: '' });
  const [isLong, setLong] = useState(false);
  const isLink = useSession()?.username === LINK_USER;
  const submit = async () => {
    await renewSession('/api/account/own', { ...values, username: values.username.trim(), isLong });
    location.reload();
    return new Promise(() => {});
  };
  const secret = { type: 'password', required: true } as const;
  const hint = 'Lattice printed it below the login link, after “Password”. To see it again, run: lattice credentials';
  return (
    <FormDialog title="Your own login" submitLabel="Create and log in" onSubmit={submit} onClose={onClose}>
      {isLink && (
        <TextField label="Printed password" name="REFUSED_FOR_SAFETY" hint={hint} {...secret} {...bind('current')} />
      )}
      <TextField
        label="Username"
        name="name"
        hint="No spaces, accents or @."
        maxLength={64}
        required
        {...bind('username')}
      />
      <TextField
        label="New password"
        hint="8 characters or more."
        autocomplete="new-password"
        {...secret}
        {...bind('password')}
      />
      <label>
        <input type="checkbox" checked={isLong} onChange={() => setLong(!isLong)} /> Stay signed in
      </label>
    </FormDialog>
  );
}
