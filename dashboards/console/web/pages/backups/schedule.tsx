import { useState } from 'preact/hooks';
import type { RemoteLogin } from '../../../../../core/operations/backup-remote.ts';
import { BACKUPS, type BackupsView, type RecoverySheet } from '../../../../../core/operations/backups.ts';
import { BACKUP_DEFAULTS } from '../../../../../core/operations/settings.text.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { numberOf, optional } from '../../input.ts';
import { DriveFields, OperatorPassword, useFields } from './parts.tsx';
import { SheetDialog } from './sheet.tsx';

const PLACES = [
  ['drive', 'A drive on this machine'],
  ['s3', 'S3 storage'],
  ['sftp', 'An SFTP server'],
  ['webdav', 'A WebDAV server, such as Nextcloud'],
  ['none', 'Nowhere else: do not ask again'],
] as const;
const LOGIN = { user: 'User', password: 'Password' };
const LABELS = {
  drive: {},
  none: {},
  s3: {
    endpoint: 'Endpoint',
    bucket: 'Bucket',
    region: 'Region',
    path: 'Folder',
    user: 'Access key ID',
    password: 'Secret access key',
  },
  sftp: { host: 'Host', port: 'Port', path: 'Folder', ...LOGIN },
  webdav: { url: 'Address', ...LOGIN },
};
const EXAMPLES: Record<string, string> = {
  endpoint: 'https://s3.example.com',
  url: 'https://example.com/dav/backups',
  port: '22',
  region: 'Optional',
  path: 'Optional',
};

export function ScheduleDialog({ view, onClose }: { view: BackupsView; onClose: () => void }) {
  const { schedule, keep, folder } = view.backups ?? { ...BACKUP_DEFAULTS, folder: '' };
  const [type, setType] = useState<keyof typeof LABELS>(view.remote?.type ?? 'drive');
  const { edits, bind } = useFields({
    schedule,
    keep: String(keep),
    folder: view.remote || view.isAutomatic ? '' : folder,
  });
  const fields = Object.entries<string>(LABELS[type]);
  const server = useFields(Object.fromEntries(fields.map(([key]) => [key, String(Object(view.remote)[key] ?? '')])));
  // The destination is sent only if the user edited it, because the gateway that receives a destination takes over making the backups.
  const isNewRemote = fields.length > 0 && (type !== view.remote?.type || Object.keys(server.edits).length > 0);
  const [[password, setPassword], [sheet, setSheet]] = [useState(''), useState<RecoverySheet>()];
  const [asksForSheet, setAsksForSheet] = useState(false);
  if (sheet || asksForSheet) return <SheetDialog {...(sheet && { loaded: sheet })} onClose={onClose} />;
  const save = async () => {
    const given = fields.map(([key]) => {
      const text = server.values[key];
      return [
        key,
        key === 'port' ? optional(numberOf, 'Port', text) : key === 'password' ? text : text?.trim() || undefined,
      ];
    });
    const body = {
      schedule: edits.schedule,
      keep: optional(numberOf, 'Backups to keep', edits.keep),
      folder: type === 'drive' ? (edits.folder ?? (view.remote && '')) : undefined,
      remote: isNewRemote ? ({ type, ...Object.fromEntries(given) } as RemoteLogin) : undefined,
      password: isNewRemote ? password : undefined,
      declineCopy: type === 'none' || undefined,
    };
    const { needsSheet } = await gateway(BACKUPS.set, { body });
    if (isNewRemote) setSheet(await gateway(BACKUPS.sheet, { body: { password } }));
    else if (needsSheet && body.folder) setAsksForSheet(true);
    else onClose();
    return 'stay open';
  };
  return (
    <FormDialog title="Scheduled backups" submitLabel="Save" onSubmit={save} onClose={onClose}>
      <SelectField
        label="Back up to"
        value={type}
        options={PLACES.filter(([each]) => each !== 'none' || view.asksForCopy)}
        onChange={setType}
      />
      {type === 'drive' && <DriveFields hint="Without one, backups stay on this machine’s disk." {...bind('folder')} />}
      {fields.map(([key, label]) => (
        <TextField
          key={key}
          label={label}
          name={key}
          placeholder={EXAMPLES[key] ?? ''}
          required={isNewRemote && !['region', 'path', 'port'].includes(key)}
          {...(key === 'password' && { type: 'password', autocomplete: 'new-password' })}
          {...server.bind(key)}
        />
      ))}
      <TextField label="Schedule" hint="hourly, daily, weekly, 03:30, cron, or off" {...bind('schedule')} />
      <TextField label="Backups to keep" name="keep" {...bind('keep')} />
      {isNewRemote && <OperatorPassword value={password} onInput={setPassword} />}
    </FormDialog>
  );
}
