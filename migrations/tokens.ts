/*
 * Tokens, invitations and board links of releases up to 0.6.0 name no site key, and most name no issuer. The stored value alone cannot
 * supply either, so these functions take what the site knows.
 */

interface Authority {
  keys: { previousSiteKeys?: { replacedMs: number }[] | undefined };
  directory: { records: ReadonlyMap<string, { role: string; removedMs?: number | undefined }> };
}

/** Such a token ends with any later rotation of the site key and, if its issuer is unknown, with any later removal of an operator. */
export function hasKeylessTokenEnded(
  by: string | undefined,
  issuedMs: number,
  { keys, directory }: Authority,
): boolean {
  if (keys.previousSiteKeys?.some(({ replacedMs }) => replacedMs >= issuedMs)) return true;
  if (by !== undefined) return false;
  return directory.records.values().some(({ role, removedMs = 0 }) => role === 'operator' && removedMs > issuedMs);
}

interface Link {
  keyId?: string | undefined;
}

/** Ties such links to the present site key, so that they end at its next rotation. `changeLinks` maps a board's links in a transaction. */
export async function tieLinksToKey(
  boards: Iterable<{ id: string; links: Link[] }>,
  keyId: string,
  changeLinks: (id: string, next: <T extends Link>(link: T) => T) => Promise<unknown>,
): Promise<void> {
  for (const { id, links } of boards)
    if (links.some((link) => !link.keyId)) await changeLinks(id, (link) => ({ keyId, ...link }));
}
