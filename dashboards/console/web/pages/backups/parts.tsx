import { useState } from 'preact/hooks';
import { BACKUPS } from '../../../../../core/operations/backups.ts';
import type { Work } from '../../../../../core/operations/recovery.ts';
import { SelectField, TextField } from '../../components/index.ts';
import { bytes, duration } from '../../format.ts';
import { useGateway } from '../../hooks.ts';

type Bound = { value: string; onInput: (value: string) => void };

/** Holds the state of a form's text fields. `values` has every field, and `edits` only the fields that the user changed. */
export function useFields<Key extends string>(initial: Record<Key, string>) {
  const [edits, setEdits] = useState<Partial<Record<Key, string>>>({});
  const values: Record<Key, string> = { ...initial, ...edits };
  const bind = (key: Key): Bound => ({
    value: values[key],
    onInput: (value) => setEdits((old) => ({ ...old, [key]: value })),
  });
  return { values, edits, bind };
}

export function OperatorPassword(props: Bound) {
  const hint = 'With the login link or single sign-on: the password that Lattice printed with its login link.';
  return <TextField label="Your password" type="password" hint={hint} required {...props} />;
}

/** A folder that is picked from the node's drives, or typed. */
export function DriveFields({ hint, ...folder }: Bound & { hint: string }) {
  const drives = useGateway(BACKUPS.drives, {}, 5_000).data?.drives ?? [];
  const chosen = drives.findLast(({ path }) => `${folder.value}/`.startsWith(`${path}/`));
  const options = drives.map(
    ({ path, freeBytes }) => [path, freeBytes === undefined ? path : `${path} (${bytes(freeBytes)} free)`] as const,
  );
  return (
    <>
      <SelectField
        label="Drive"
        value={chosen?.path ?? ''}
        options={[['', drives.length > 0 ? 'Choose…' : 'No drive is mounted'], ...options]}
        onChange={folder.onInput}
      />
      <TextField label="Folder" hint={hint} {...folder} />
    </>
  );
}

export function Progress({ label, progress }: Work & { label: string }) {
  if (progress === undefined) return null;
  const { share, leftMs } = progress;
  return (
    <label class="backup-progress">
      {label}
      {share === undefined ? '…' : `: ${Math.round(share * 100)}%`}
      {leftMs ? `, about ${duration(Math.max(leftMs, 1_000))} left` : ''}
      <progress value={share} />
    </label>
  );
}

/** The problem of a failed backup or restore, for ErrorMessage. */
export const errorOf = (problem: string | undefined): Error | undefined => (problem ? new Error(problem) : undefined);
