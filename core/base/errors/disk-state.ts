/** Maps a problem that a gateway reports to a plain word for the disk's state, to show to users. Undefined if it is not a disk problem. */
export function diskStateOf({
  code,
  reason,
  values,
}: {
  code: string;
  reason: string;
  values?: { errno?: string | number } | undefined;
}): 'full' | 'read-only' | 'failing' | undefined {
  if (code === 'DISK_FULL') return 'full';
  if (code !== 'DISK_FAILED') return undefined;
  // A report without the system's error code as a value may still quote it.
  return String(values?.errno ?? reason).includes('EROFS') ? 'read-only' : 'failing';
}
