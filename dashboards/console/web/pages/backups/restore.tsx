import { useEffect, useRef, useState } from 'preact/hooks';
import {
  type FoundBackup,
  RECOVERY,
  type RestoredLogins,
  type RestoreState,
} from '../../../../../core/operations/recovery.ts';
import { gateway } from '../../api.ts';
import { Dialog, ErrorMessage, Field, Form, SelectField, TextField } from '../../components/index.ts';
import { count, dateAndTime } from '../../format.ts';
import { useAction } from '../../hooks.ts';
import { Checklist } from '../alerts/pickers.tsx';
import { DriveFields, errorOf, OperatorPassword, Progress, useFields } from './parts.tsx';
import { patiently, pause, upload } from './upload.ts';

const SOURCES = [
  ['remote', 'A server, with the recovery sheet'],
  ['drive', 'A drive on this machine'],
  ['file', 'A backup file'],
] as const;
const PURPOSES = [
  ['', 'Choose …'],
  ['real', 'The real site: the original is off'],
  ['trial', 'A trial copy, only to look at'],
] as const;
const LISTED_MAX = 50;
const LOST_KEY = 'I have lost the key. Restore only the readings.';
const UNENCRYPTED = 'Restore it without encryption.';
const EFFECTS: Record<string, string> = {
  real: 'Its automations apply again, even those that you removed since. Later automations are gone, so check that their switches are off.',
  trial: 'It takes no readings, switches nothing and notifies nobody. It cannot become the real site later.',
};

/** Scheduled backup files of one site differ only in their date. Any other file may be of any site. */
const hasSeveralSites = (found: FoundBackup[]): boolean =>
  new Set(found.map(({ siteId, source }) => siteId ?? source.replace(/\d{8}T\d{6}Z\.backup$/, ''))).size > 1;

function labelOf({ atMs, source, site = source.split('/').at(-1), readings }: FoundBackup): string {
  const size = readings === undefined ? '' : `, ${readings ? count(readings) : 'no'} readings`;
  return `${site}${size}, ${dateAndTime(atMs)}`;
}

export function RestoreDialog({ onClose }: { onClose: () => void }) {
  const { values, bind } = useFields({
    kind: 'remote',
    address: '',
    folder: '',
    remotePassword: '',
    recoveryKey: '',
    keyFile: '',
    password: '',
    purpose: '',
    at: '0',
  });
  const { kind, password, remotePassword, recoveryKey } = values;
  const [[state, setState], [found, setFound]] = [useState<RestoreState>({}), useState<FoundBackup[]>([])];
  const [[revokeSites, setRevokeSites], [closed]] = [useState<string[]>([]), useState(() => new AbortController())];
  const [unsent, action, { signal }] = [useRef<File>(undefined), useAction(), closed];
  const { backup, isConfirmed } = state;
  const [waived, setWaived] = useState<string[]>([]);
  const [keyFile, withoutKey] = [values.keyFile.trim() || undefined, waived.includes(LOST_KEY)];
  // A key that was missing changes what is known of the backup, so that is shown first.
  const isReady = backup && (!backup.needsKey || withoutKey);

  const follow = async (first: RestoreState): Promise<RestoreState> => {
    let now = first;
    for (setState(now); now.progress; setState(now)) {
      await pause(signal);
      now = await patiently(signal, () => gateway(RECOVERY.restoreState));
    }
    // A successful restore ends this session and leads to the login page. So if a confirmed restore gets here, it was probably interrupted.
    if (first.isConfirmed && !now.problem)
      setState({ problem: 'Lattice has restarted. If this site is still empty, try again.' });
    return now;
  };
  const send = async ({ source, snapshot }: { source?: string | undefined; snapshot?: number } = {}, more = {}) =>
    follow(
      await gateway(RECOVERY.restore, {
        body: {
          source,
          snapshot,
          password,
          remotePassword,
          recoveryKey: withoutKey ? '' : recoveryKey,
          keyFile,
          ...more,
        },
      }),
    );
  const submit = async () => {
    const confirm = {
      revokeSites: revokeSites.filter((name) => backup?.hubSites?.includes(name)),
      disconnectHub: false,
      trial: values.purpose === 'trial',
      withoutKey,
      unencrypted: waived.includes(UNENCRYPTED),
    };
    if (found.length > 0) return send(found[Number(values.at)], isReady ? { confirm } : {});
    if (kind === 'file' && unsent.current) await upload(unsent.current, password, signal, setState);
    unsent.current = undefined;
    const { found: all = [], problem } = await send({
      source: { remote: values.address, drive: values.folder }[kind]?.trim(),
    });
    // The newest backup may be that of an empty reinstallation, so the owner must choose.
    if (hasSeveralSites(all)) {
      bind('at').onInput('');
      setState({});
    }
    return setFound(problem && all.length < 2 ? [] : all);
  };
  // A restore continues when the page is closed, so this looks for one in progress.
  useEffect(() => {
    void gateway(RECOVERY.restoreState).then(
      (now) => now.isConfirmed && action.run(() => follow(now)),
      () => {},
    );
    return () => closed.abort();
  }, []);

  const select = (label: string, key: keyof typeof values, options: readonly (readonly [string, string])[]) => (
    <SelectField required label={label} value={values[key]} options={options} onChange={bind(key).onInput} />
  );
  const pick = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    unsent.current = currentTarget.files?.[0];
  };
  const keyField = (required: boolean) => (
    <TextField
      label="Recovery key"
      required={required}
      hint="From your newest recovery sheet."
      {...bind('recoveryKey')}
    />
  );
  const keyFileField = (required: boolean) => (
    <TextField
      label="Key file"
      required={required}
      hint="Only for an encrypted site: where its key is on this machine."
      {...bind('keyFile')}
    />
  );
  const sourceFields = (
    <>
      {select('Restore from', 'kind', SOURCES)}
      {kind === 'remote' && <TextField label="Address" required {...bind('address')} />}
      {kind === 'remote' && <TextField label="Server password" required {...bind('remotePassword')} />}
      {kind === 'drive' && <DriveFields hint="Lattice looks for backups there." {...bind('folder')} />}
      {kind === 'file' && (
        <Field label="File">{(control) => <input {...control} type="file" required onChange={pick} />}</Field>
      )}
      {keyField(kind === 'remote')}
      {kind !== 'remote' && keyFileField(false)}
      <OperatorPassword {...bind('password')} />
    </>
  );
  const choices = found.map((each, at): readonly [string, string] => [String(at), labelOf(each)]);
  if (hasSeveralSites(found)) choices.unshift(PURPOSES[0]);
  const isRestoring = action.isBusy && isConfirmed;
  return (
    <Dialog title="Restore a backup" onClose={onClose}>
      <Form action={action} onSubmit={submit}>
        <fieldset class="form restore-fields" disabled={action.isBusy} hidden={isRestoring}>
          {found.length === 0 && sourceFields}
          {values.at === '' && <p>These backups may be of different sites or installations. Choose yours.</p>}
          {found.length > 1 && <div onChange={() => setState({})}>{select('Backup', 'at', choices)}</div>}
          {backup && <Contents {...backup} />}
          {backup?.needsKey && keyField(!withoutKey)}
          {backup?.needsKeyFile && keyFileField(!waived.includes(UNENCRYPTED))}
          <Checklist
            label="Without a key"
            all={[backup?.needsKey && LOST_KEY, backup?.needsKeyFile && UNENCRYPTED].flatMap((each) => each || [])}
            checked={waived}
            onChange={setWaived}
          />
          {isReady && select('Restore it as', 'purpose', PURPOSES)}
          {backup && values.purpose && <p>{EFFECTS[values.purpose]}</p>}
          {values.purpose === 'real' && backup?.logins && <Logins {...backup.logins} />}
          <Checklist
            label="Connected sites that were revoked or replaced since"
            all={(values.purpose === 'real' && backup?.hubSites) || []}
            checked={revokeSites}
            onChange={setRevokeSites}
          />
        </fieldset>
        {action.isBusy && (
          <Progress
            label={isConfirmed || backup ? 'Restoring' : 'Reading the backup'}
            progress={state.progress ?? {}}
          />
        )}
        {isRestoring && (
          <p>Lattice then restarts. Log in with your old password; if no login appears, reload this page.</p>
        )}
        {!action.isBusy && <ErrorMessage error={action.error ?? errorOf(state.problem)} />}
        <div class="actions">
          <button type="button" class="quiet" onClick={onClose}>
            {isRestoring ? 'Close' : 'Cancel'}
          </button>
          <button type="submit" class="primary" disabled={action.isBusy}>
            {isReady || isRestoring ? 'Restore' : 'Continue'}
          </button>
        </div>
      </Form>
    </Dialog>
  );
}

function Logins({ knownUntil, users, devices, others }: RestoredLogins) {
  const names = [...users, ...others, ...devices];
  return (
    <p>
      What you revoked until {dateAndTime(Date.parse(knownUntil))} stays revoked. If you removed or changed one of these
      after that, do so again: {names.slice(0, LISTED_MAX).join(', ')}
      {names.length > LISTED_MAX && ` and ${count(names.length - LISTED_MAX)} more`}.
    </p>
  );
}

function Contents({
  site,
  createdAt,
  retentionDays,
  externalStore,
  needsKeyFile,
  missing = [],
  newerFolders,
}: NonNullable<RestoreState['backup']>) {
  return (
    <>
      <b>{`The site ${site}, as of ${dateAndTime(Date.parse(createdAt))}`}</b>
      {retentionDays && <p>It deletes readings that are older than {retentionDays} days.</p>}
      {externalStore && <p>Its readings are in {externalStore}, not in the backup.</p>}
      {needsKeyFile && <p>Its data was encrypted. To keep it so, name a key file on another disk.</p>}
      {newerFolders && (
        <p class="fault">
          Newer backups may be in the folder {newerFolders.join(' or ')}. Unless they are another site’s, this recovery
          sheet is out of date: use the newest one.
        </p>
      )}
      {missing.length > 0 && <p class="fault">The backup lacks {missing.join(', and ')}.</p>}
    </>
  );
}
