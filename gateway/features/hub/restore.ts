import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { HUB_KEYS, type HubMember } from '../../../core/operations/hub.ts';
import { type RestorePolicy, withFields } from '../../collections/index.ts';

/** `hubSites` lists the sites that were connected at the time of the backup. Any of them may have been revoked since. */
export const hubRestore: RestorePolicy<{ hubSites?: string[] }, { revokeSite?: string[]; keepSites?: boolean }> = {
  prefix: HUB_KEYS.members,
  summarize({ value }, facts) {
    const member = tryParseJson<HubMember>(value);
    if (member?.state === 'connected') facts.hubSites = [...(facts.hubSites ?? []), member.name];
  },
  review({ hubSites = [], createdAt }, { keepSites, revokeSite }) {
    const names = hubSites.join(', ') || 'none';
    const unknown = revokeSite?.find((name) => !hubSites.includes(name));
    if (unknown !== undefined)
      throw new LatticeError('USAGE', `${unknown} is not among the backup's connected sites: ${names}.`);
    if (hubSites.length === 0 || keepSites || revokeSite) return undefined;
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      `The backup lets these sites send to this hub: ${names}. Name those that were revoked or replaced since ${createdAt} with --revoke-site, or add --keep-sites if none was.`,
    );
  },
  restored(entry, { revokeSite }) {
    const member = tryParseJson<HubMember>(entry.value);
    if (member === undefined) return entry;
    // Expires the invitation token: one that was unused at the time of the backup may have been used or revoked afterwards.
    return withFields(entry, { state: revokeSite?.includes(member.name) ? 'revoked' : member.state, expiresMs: 0 });
  },
  separated: (entry) => withFields(entry, { state: 'revoked' }),
  separation: { change: 'The sites that it invited as a hub are revoked here.' },
};
