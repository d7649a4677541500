import { useState } from 'preact/hooks';
import type { ListedUser } from '../../../../../core/operations/users.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { useLocations } from '../../components/locations.tsx';
import { FieldError } from '../../input.ts';
import { Checklist } from '../alerts/pickers.tsx';
import { useHasSites } from '../chosen-site/chooser.tsx';

const ROLES = [
  ['staff', 'Staff: view, switch and answer alerts'],
  ['reader', 'Reader: view only'],
  ['operator', 'Operator: change everything, including users'],
] as const;
const SEES = Object.entries({ all: 'All devices', some: 'Only some devices' });
const SEES_AT_HUB = Object.entries({ all: 'All sites and devices', some: 'Only some sites or devices' });

const listOf = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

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
  const [role, setRole] = useState((user?.role ?? '') as Access['role'] | '');
  const [sees, setSees] = useState(user?.scope ? 'some' : 'all');
  const [locations, setLocations] = useState(user?.scope?.locations ?? []);
  const [names, setNames] = useState(user?.scope?.devices.join(', ') ?? '');
  const [siteNames, setSiteNames] = useState(user?.scope?.sites?.join(', ') ?? '');
  const isHub = useHasSites() || user?.scope?.sites !== undefined;
  const all = useLocations(user?.scope?.locations);
  const isScoped = role !== 'operator' && sees === 'some';
  const submit = async (): Promise<unknown> => {
    if (role === '') throw new FieldError('Role', 'Choose a role.');
    const [devices, sites] = [listOf(names), listOf(siteNames)];
    if (isScoped && locations.length + devices.length + sites.length === 0)
      throw new FieldError('Sees', `Choose a location or name a device${isHub ? ' or a site' : ''}.`);
    const scope = { locations, devices, ...(sites.length > 0 && { sites }) };
    return onSubmit({ username: username.trim(), role, scope: isScoped ? scope : undefined });
  };
  return (
    <FormDialog title={user?.username ?? label} submitLabel={user ? 'Save' : label} onSubmit={submit} onClose={onClose}>
      {!user && (
        <TextField label="Username" name="name" value={username} onInput={setUsername} maxLength={64} required />
      )}
      <SelectField label="Role" value={role} options={user ? ROLES : [['', 'Choose…'], ...ROLES]} onChange={setRole} />
      {role !== 'operator' && (
        <SelectField label="Sees" value={sees} options={isHub ? SEES_AT_HUB : SEES} onChange={setSees} />
      )}
      {isScoped && isHub && (
        <TextField
          label="Sites"
          hint="Whole sites, such as shop, north-*. The fields below add devices of the hub itself."
          value={siteNames}
          onInput={setSiteNames}
        />
      )}
      {isScoped && <Checklist label="Devices in" all={all} checked={locations} onChange={setLocations} />}
      {isScoped && (
        <TextField label="Devices named" name="scope" hint="Such as pump, fan-*" value={names} onInput={setNames} />
      )}
    </FormDialog>
  );
}
