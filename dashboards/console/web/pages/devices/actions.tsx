import { useState } from 'preact/hooks';
import type { Credentials } from '../../../../../core/operations/accounts.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Dialog, FormDialog, Menu, UsedBy } from '../../components/index.ts';
import { navigate } from '../../router.ts';
import { AwayButton } from '../alerts/away.tsx';
import { DeleteDataDialog, MoveDialog } from '../explore/edit-history.tsx';
import { CredentialsView, type Kind, KindField, kindOf } from './credentials.tsx';
import { LabelDialog } from './label-dialog.tsx';
import { InstallDialog } from './pi.tsx';

interface ActionProps {
  params: DeviceParams;
  name: string;
  row: DeviceRow | undefined;
  kind: Kind;
}

export function DeviceActions(props: ActionProps & { hasLogin: boolean; isPolled: boolean; mayBePi: boolean }) {
  const { params, name, hasLogin, isPolled } = props;
  const [open, setOpen] = useState<'label' | 'move' | 'delete' | 'rotate' | 'install' | 'remove'>();
  const [rotated, setRotated] = useState<Credentials>();
  const close = (): void => setOpen(undefined);
  const remove = async (): Promise<void> => {
    await gateway(DEVICES.remove, { params });
    navigate('/devices');
  };
  const item = (label: string, opens: typeof open) => (
    <button type="button" class="quiet" onClick={() => setOpen(opens)}>
      {label}
    </button>
  );
  return (
    <>
      <Menu label="Actions">
        {item('Label and location', 'label')}
        {item('Rename or replace', 'move')}
        <AwayButton params={params} name={props.row?.name ?? name} />
        {hasLogin && props.mayBePi && item('Install on a Pi', 'install')}
        {hasLogin && item('Rotate password', 'rotate')}
        {item('Delete data', 'delete')}
        {item('Remove', 'remove')}
      </Menu>
      {open === 'label' && <LabelDialog site={params.site} rows={[props.row ?? { id: name }]} onClose={close} />}
      {open === 'move' && <MoveDialog {...props} onClose={close} />}
      {open === 'delete' && <DeleteDataDialog {...props} onClose={close} />}
      {open === 'rotate' && <RotateDialog {...props} onRotated={setRotated} onClose={close} />}
      {open === 'install' && <InstallDialog params={params} onClose={close} />}
      {open === 'remove' && (
        <FormDialog title={`Remove ${name}?`} submitLabel="Remove device" isDanger onSubmit={remove} onClose={close}>
          <p>
            {isPolled
              ? 'It is no longer read or switched. Its history is kept.'
              : hasLogin
                ? 'Its passwords and certificates are revoked, and its connections are closed. Its history and shadow are kept.'
                : 'Its history is kept. It comes back if the account that publishes for it sends another reading.'}
          </p>
          <UsedBy devices={name} remove="true" />
        </FormDialog>
      )}
      {rotated && open === undefined && (
        <Dialog title={`New password for ${name}`} onClose={() => setRotated(undefined)}>
          <CredentialsView credentials={rotated} />
          <div class="actions">
            <button type="button" class="primary" onClick={() => setRotated(undefined)}>
              Done
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}

function RotateDialog(props: ActionProps & { onRotated: (credentials: Credentials) => void; onClose: () => void }) {
  const [kind, setKind] = useState(props.kind);
  const rotate = async (): Promise<void> =>
    props.onRotated(await gateway(DEVICES.rotate, { params: props.params, body: { kind: kindOf(kind) || undefined } }));
  return (
    <FormDialog
      title={`Rotate the password of ${props.name}?`}
      submitLabel="Rotate"
      isDanger
      onSubmit={rotate}
      onClose={props.onClose}
    >
      <p>Its passwords and certificates are revoked. It stays disconnected until you enter the new password.</p>
      <KindField
        value={kind}
        onChange={setKind}
        hint="Selects the settings to copy. The device's topics do not change."
      />
    </FormDialog>
  );
}
