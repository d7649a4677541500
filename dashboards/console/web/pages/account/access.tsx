import { useState } from 'preact/hooks';
import type { ListedUser } from '../../../../../core/operations/users.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { useLocations } from '../../components/locations.tsx';
import { FieldError } from '../../input.ts';
import { Checklist } from '../alerts/pickers.tsx';

const ROLES = [
  ['staff', 'Staff: view, switch and answer alerts'],
  ['reader', 'Reader: view only'],
  ['operator', 'Operator: change everything, including users'],
] as const;
const SEES = Object.entries({ all: 'All devices', some: 'Only some devices' });

export type Access = Pick<ListedUser, 'username' | 'scope'> & { role: (typeof ROLES)[number][0] };
type Props = {
  label: string;
  user: ListedUser | undefined;
  onSubmit(access: Access): Promise<unknown>;
  onClose(): void;
};

/** Asks for a role and a scope and, without `user`, a name. */
export function AccessDialog({ label, user, onSubmit, onClose }: Props) {
  const [username, setUsername] = useState(user?.username ?? '');
  const [role, setRole] = useState((user?.role ?? 'staff') as Access['role']);
  const [sees, setSees] = useState(user?.scope ? 'some' : 'all');
  const [locations, setLocations] = useState(user?.scope?.locations ?? []);
  const [names, setNames] = useState(user?.scope?.devices.join(', ') ?? '');
  const all = useLocations(user?.scope?.locations);
  const isScoped = role !== 'operator' && sees === 'some';
  const submit = async (): Promise<unknown> => {
    const devices = names.split(/[\s,]+/).filter(Boolean);
    if (isScoped && locations.length + devices.length === 0)
      throw new FieldError('Sees', 'Choose a location or name a device.');
    return onSubmit({ username: username.trim(), role, scope: isScoped ? { locations, devices } : undefined });
  };
  return (
    <FormDialog title={user?.username ?? label} submitLabel={user ? 'Save' : label} onSubmit={submit} onClose={onClose}>
      {!user && (
        <TextField label="Username" name="name" value={username} onInput={setUsername} maxLength={64} required />
      )}
      <SelectField label="Role" value={role} options={ROLES} onChange={setRole} />
      {role !== 'operator' && <SelectField label="Sees" value={sees} options={SEES} onChange={setSees} />}
      {isScoped && <Checklist label="Devices in" all={all} checked={locations} onChange={setLocations} />}
      {isScoped && (
        <TextField label="Devices named" name="scope" hint="Such as pump, fan-*" value={names} onInput={setNames} />
      )}
    </FormDialog>
  );
}
