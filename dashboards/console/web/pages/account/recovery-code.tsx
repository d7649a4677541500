import { useState } from 'preact/hooks';
import { USERS } from '../../../../../core/operations/users.ts';
import { gateway } from '../../api.ts';
import { shareUrl } from '../../base.ts';
import { Card, Facts, Loaded } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { SecretDialog } from '../backups/sheet.tsx';

export function RecoveryCodeDialog({ onClose }: { onClose: () => void }) {
  const load = (password: string) => gateway(USERS.newRecoveryCode, { body: { password } });
  return (
    <SecretDialog title="Your recovery code" load={load} onClose={onClose}>
      {({ username, code }) => (
        <>
          <p>Print this or write it down, and lock it away: anyone who has it can take over your Lattice account.</p>
          <Facts items={Object.entries({ Address: shareUrl('/'), User: username, Code: code })} />
          <p>To use it, choose “Forgot your password?” on the login page.</p>
          <p>It works once. Make a new one after you change your password or restore a backup.</p>
        </>
      )}
    </SecretDialog>
  );
}

export function RecoveryCodeCard() {
  const state = useGateway(USERS.recoveryCode, {});
  const [isOpen, setOpen] = useState(false);
  const button = (
    <button type="button" class="quiet" onClick={() => setOpen(true)}>
      Make a new code
    </button>
  );
  return (
    <Card title="Recovery code" actions={button}>
      <Loaded resource={state}>
        {({ createdMs }) => (
          <p class="card-body">
            {createdMs === undefined
              ? 'You have no valid code. Print one, in case you forget your password.'
              : `Your code of ${dateAndTime(createdMs)} is valid. A new one replaces it.`}
          </p>
        )}
      </Loaded>
      {isOpen && <RecoveryCodeDialog onClose={() => [setOpen(false), state.reload()]} />}
    </Card>
  );
}
