import { DEVICE_SCOPE } from '../../core/inputs/index.ts';
import { deviceKey } from '../../core/protocol/index.ts';
import type { ClaimEvidence } from '../pipeline/ingest/index.ts';
import type { Site } from './site.ts';

/** A document with the time at which each gateway first ran a version that tells bridges from local clients. */
const MARKED = { collection: 'bridges', key: 'marked-since' };

export function noteMarkedSince({ config, clock, state: { shared } }: Site): void {
  const place = { ...MARKED, leaf: `=${config.id}` };
  try {
    if (shared.state.leaf(place)?.value === undefined) shared.write(place, Math.round(clock.wallMs()));
  } catch {
    // A full state must not prevent the start. Without the time, no earlier reading counts as local.
  }
}

function hasLogin({ config, authenticator }: Site, site: string, device: string): boolean {
  const record = site === config.site ? authenticator.directory.records.get(device) : undefined;
  return record?.role === 'device' && !record.isRemoved;
}

export function claimEvidence(own: Site): ClaimEvidence {
  const markedSinceMs = (login: string): number => {
    const doc = own.state.shared.state.doc(MARKED.collection, MARKED.key);
    const nodes = Object.keys(own.config.machines ?? {}).filter((id) => id.startsWith('gateway-'));
    if ([own.config.id, ...nodes].some((id) => doc?.leaf(`=${id}`) === undefined)) return Number.POSITIVE_INFINITY;
    const flaggedMs = own.authenticator.directory.records.get(login)?.bridgeSinceMs ?? 0;
    return Math.max(flaggedMs, ...Array.from(doc?.leaves() ?? [], ({ value }) => Number(value)));
  };
  return {
    markedSinceMs,
    originOf(site, device, login) {
      const name = own.devices.nameOf(device, site);
      const seenMs = own.devices.entryIn(site, name)?.lastSeenMs;
      if (seenMs && seenMs >= markedSinceMs(login)) return 'local';
      const isCreator =
        login === device || own.declarations.get(DEVICE_SCOPE + deviceKey(site, name), 'account') === login;
      if (!isCreator && hasLogin(own, site, own.devices.ownName(name, site))) return 'local';
      return seenMs ? 'unknown' : 'new';
    },
  };
}
