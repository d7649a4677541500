import { tryParseJson } from '../../core/bytes/index.ts';
import { HUB_KEYS, type HubMember } from '../../core/operations/hub.ts';

type Entry = { key: string; value: string };

export function memberIn({ key, value }: Entry): HubMember | undefined {
  return key.startsWith(HUB_KEYS.members) ? tryParseJson<HubMember>(value) : undefined;
}

/** Expires a backup's unused token, since it may have been used or revoked since. */
export function withoutToken<E extends Entry>(entry: E): E {
  const member = memberIn(entry);
  return member?.state === 'invited' ? { ...entry, value: JSON.stringify({ ...member, expiresMs: 0 }) } : entry;
}
