/** A disk's state in the owner's words, from a problem that a gateway reports. Undefined for any other problem. */
export function diskStateOf({
  code,
  reason,
}: {
  code: string;
  reason: string;
}): 'full' | 'read-only' | 'failing' | undefined {
  if (code === 'DISK_FULL') return 'full';
  if (code !== 'DISK_FAILED') return undefined;
  return reason.includes('EROFS') ? 'read-only' : 'failing';
}
