import { HLC_COUNTS } from '../../core/base/time/index.ts';
import { storedPermissions } from '../mqtt/auth/index.ts';
import type { Ingress, OfflineSessions } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import type { Will } from '../persistence/state/index.ts';

export interface OrphanedWillsOptions {
  store: BrokerStore;
  ingress: Ingress;
  offline: OfflineSessions;
  policy: Parameters<typeof storedPermissions>[0];
}

/** How many wills are published per journal sync after a crash. Clients cannot connect until all are published. */
const WILLS_AT_ONCE = 100;

/** Publishes a will whose connection is gone, if its account still may. */
export async function fireWill(
  { store, ingress, policy }: OrphanedWillsOptions,
  will: Will,
  stampMs: number | undefined,
): Promise<void> {
  const { clientId, connection, topic } = will;
  if (storedPermissions(policy, clientId)?.mayPublish(topic) !== false) await ingress.publishWill(will, stampMs);
  else await store.commit({ kind: 'willGone', clientId, connection });
}

/**
 * Publishes or schedules the wills of connections that ended with the last process. They get a timestamp from before the
 * restart, so that a retained message which the client has since published on another broker wins.
 */
export async function fireOrphanedWills(options: OrphanedWillsOptions): Promise<void> {
  const { store, ingress, offline } = options;
  const { latestStampMs } = store.state.retained;
  // On failure, keep the will in the journal for the next start, and go on: a full disk must not keep the broker from serving
  // subscribers.
  const fire = async (will: Will): Promise<void> => {
    const publish = async (stampMs?: number): Promise<void> => {
      if (store.state.wills.get(will.clientId) === will) await fireWill(options, will, stampMs);
    };
    if (offline.heldWills?.hold({ ...will, publish }, latestStampMs)) return;
    await publish(latestStampMs + 1 / HLC_COUNTS).catch((error: unknown) => ingress.noteRefusal(error));
  };
  const due = [...store.state.wills.values()].filter((will) => !offline.delayWill(will, () => void fire(will)));
  for (let at = 0; at < due.length; at += WILLS_AT_ONCE) await Promise.all(due.slice(at, at + WILLS_AT_ONCE).map(fire));
}
