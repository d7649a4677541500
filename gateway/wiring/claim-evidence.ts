import { sourceName } from '../../core/protocol/index.ts';
import type { ClaimEvidence } from '../pipeline/ingest/index.ts';
import type { Needs } from './services.ts';
import { isUnprefixed } from './shared-names.ts';

/** The CRDT document that records, for each gateway, since when it can distinguish messages sent over an MQTT bridge from local ones. */
const MARKED = { collection: 'bridges', key: 'marked-since' };
/** A broker that runs apart from a gateway may have journaled bridged messages without a mark for this long after `noteMarkedSince`. */
const UNMARKED_MS = 7 * 86_400_000;

export function noteMarkedSince({ config: { id, machines }, clock, state: { shared, devices } }: Needs<'state'>): void {
  const place = { ...MARKED, leaf: `=${id}` };
  if (shared.state.leaf(place)?.value !== undefined) return;
  const newestMs = [...devices.known()].reduce((ms, { lastSeenMs = 0 }) => Math.max(ms, lastSeenMs), 0);
  const isPaired = machines && Object.keys(machines).every((part) => part.replace('broker', 'gateway') in machines);
  // Existing readings may have come over a bridge unmarked, so `sinceMs` must be later than all of them, even if the clock is behind.
  const sinceMs = Math.max(clock.wallMs(), newestMs + 1) + (newestMs > 0 && !isPaired ? UNMARKED_MS : 0);
  try {
    shared.write(place, Math.round(sinceMs));
  } catch {
    // A full CRDT state must not keep the gateway from starting. Without a saved `sinceMs`, a device that has already reported is treated
    // as being of unknown origin (bridged or local).
  }
}

function hasLogin({ config, authenticator }: Needs<'authenticator'>, site: string, device: string): boolean {
  const record = site === config.site ? authenticator.directory.records.get(device) : undefined;
  return record?.role === 'device' && !record.isRemoved;
}

export function claimEvidence(
  own: Needs<'authenticator' | 'declarations' | 'devices' | 'state'>,
): Required<ClaimEvidence> {
  const markedSinceMs = (login: string): number => {
    const doc = own.state.shared.state.doc(MARKED.collection, MARKED.key);
    const nodes = Object.keys(own.config.machines ?? {}).filter((id) => id.startsWith('gateway-'));
    if ([own.config.id, ...nodes].some((id) => doc?.leaf(`=${id}`) === undefined)) return Number.POSITIVE_INFINITY;
    const flaggedMs = own.authenticator.directory.records.get(login)?.bridgeSinceMs ?? 0;
    return Math.max(flaggedMs, ...Array.from(doc?.leaves() ?? [], ({ value }) => Number(value)));
  };
  return {
    markedSinceMs,
    isReserved(site, device, source) {
      if (!isUnprefixed(own, source)) return false;
      const hubs = [...device.matchAll(/\./g)].map(({ index }) => device.slice(0, index));
      const isHub = (name: string) => own.authenticator.directory.records.get(name)?.acl?.publish?.length;
      const hasReported = own.devices.entryIn(site, own.devices.nameOf(device, site))?.lastSeenMs !== undefined;
      return hasReported || hubs.some((name) => name !== sourceName(source) && isHub(name));
    },
    originOf(site, device, login) {
      const name = own.devices.nameOf(device, site);
      const seenMs = own.devices.entryIn(site, name)?.lastSeenMs;
      // If the device was last seen before brokers began to mark bridged messages, it may have used a bridge, so its origin is `unknown`
      // even if it has a login. The bridge then gets the device name provisionally, and loses it if a local client soon reports under it.
      if (seenMs) return seenMs >= markedSinceMs(login) && login !== device ? 'local' : 'unknown';
      return login !== device && hasLogin(own, site, own.devices.ownName(name, site)) ? 'local' : 'new';
    },
  };
}
