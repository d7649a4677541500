import { tryParseJson } from '../../../core/bytes/index.ts';
import { HUB_KEYS, type HubMember } from '../../../core/operations/hub.ts';

type Entry = { key: string; value: string };

export function memberIn({ key, value }: Entry): HubMember | undefined {
  return key.startsWith(HUB_KEYS.members) ? tryParseJson<HubMember>(value) : undefined;
}

export interface HubChoices {
  revokeSite?: string[];
  disconnectHub?: boolean;
}

/** Applies the operator's choices to a backup's key. An unused token expires, since it may have been used or revoked since. */
export function withHubChoices<E extends Entry>(entry: E, { revokeSite, disconnectHub }: HubChoices): E[] {
  const member = memberIn(entry);
  if (member === undefined) return disconnectHub && entry.key === HUB_KEYS.uplink ? [] : [entry];
  const state = revokeSite?.includes(member.name) ? 'revoked' : member.state;
  return [{ ...entry, value: JSON.stringify({ ...member, state, expiresMs: 0 }) }];
}
