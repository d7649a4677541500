import { waitAtMost } from '../../core/base/time/index.ts';
import type { SessionsLeft } from '../../core/protocol/index.ts';
import type { Cluster } from '../federation/index.ts';
import type { Balancer } from '../load-balancing/index.ts';
import { identityOf } from '../mqtt/auth/index.ts';
import type { Ingress, MqttServer, OfflineSessions, Roaming } from '../mqtt/server/index.ts';
import type { Session } from '../persistence/state/index.ts';
import { accountOf, clientIdOf } from '../persistence/state/index.ts';
import { type LostSessions, userSessionKeys } from '../session-failover/index.ts';
import { Evacuation, type Offer } from '../session-migration/index.ts';
import type { BrokerContext } from './part.ts';

interface Parts extends BrokerContext {
  cluster: Cluster;
  balancer: Balancer;
  ingress: Ingress;
  server: MqttServer;
  offline: OfflineSessions;
  roaming: Roaming;
  lostSessions: LostSessions;
}

export interface SessionDrain {
  /** Call repeatedly while draining. */
  moveSessions(): void;
  sessionsLeft(): Promise<SessionsLeft>;
}

const CATCH_UP_MS_MAX = 2_000;

/** Decides which sessions leave a draining broker, and which of a peer's this broker accepts. */
export function createSessionDrain(parts: Parts): SessionDrain {
  const { store, cluster, balancer, offline, roaming, lostSessions } = parts;
  const evacuation = new Evacuation(cluster, parts.clock, (offer, from) => accept(parts, offer, from));
  roaming.evacuation = evacuation;
  const sessions = () => userSessionKeys(store.state).map((key) => store.state.sessions.get(key) as Session);
  const peers = () => balancer.available(cluster.reachable());
  const whyPinned = (key: string): string | undefined => {
    if (store.state.wills.has(key)) return `The will of ${JSON.stringify(clientIdOf(key))} is not due yet.`;
    return roaming.failover?.isAdopting(key) ? 'It stands in for a lost node: start or remove that one.' : undefined;
  };
  const offerOf = (session: Session): Offer | [] => {
    const { clientId, username = accountOf(clientId), expiry, queue } = session;
    if (!roaming.isIdle(clientId) || offline.isLeaving(session) || whyPinned(clientId)) return [];
    const { waiting, bytes } = queue;
    return { clientId, username, expiry, offlineMs: offline.offlineMs(session), waiting, bytes };
  };
  return {
    moveSessions: () => evacuation.offer(sessions().flatMap(offerOf), peers()),
    async sessionsLeft() {
      const isOffline = ({ clientId }: Session): boolean => !roaming.isClaimed(clientId);
      if (!sessions().some(isOffline) && peers().length > 0) {
        // Publish the updated session list now. If the node stopped first, its peers would report the moved sessions as lost.
        const listed = lostSessions.publish().catch(() => {});
        const sent = listed.then(() => Promise.all(peers().map((id) => cluster.caughtUp(id, CATCH_UP_MS_MAX))));
        await waitAtMost(parts.clock, CATCH_UP_MS_MAX, sent);
      }
      const left = sessions().filter(isOffline);
      const common = store.refusal?.message ?? (peers().length > 0 ? undefined : 'No other broker accepts clients.');
      const reasons = left.map(
        ({ clientId }) => common ?? whyPinned(clientId) ?? evacuation.attemptOf(clientId)?.refusal,
      );
      return {
        sessionsLeft: left.length,
        sessionsConnected: sessions().length - left.length,
        obstacle: reasons.every(Boolean) ? reasons[0] : undefined,
      };
    },
  };
}

/** Handles a draining peer's offer of a session. Returns why this broker refuses the session, or undefined if it accepts. */
function accept(parts: Parts, offer: Offer, from: string): string | undefined {
  const { store, directory, roaming } = parts;
  const { clientId, username } = offer;
  if (parts.balancer.isDraining || parts.stopped.aborted) return 'It is draining or stopping.';
  if (store.refusal !== undefined) return store.refusal.message;
  if (roaming.isTaking(clientId, from)) return undefined;
  const { sessionQueueMessagesMax, sessionQueueBytesMax } = parts.config.limits;
  if (offer.waiting > sessionQueueMessagesMax || (offer.waiting > 1 && offer.bytes > sessionQueueBytesMax))
    return "The queue exceeds that broker's limits.";
  if (directory.records.get(username)?.isRemoved) return `"${username}" was removed.`;
  if ((store.state.sessions.get(clientId)?.username ?? username) !== username)
    return 'Another account has the client id.';
  if (!roaming.isIdle(clientId) || roaming.failover?.isObsolete(clientId, from)) return 'The session is in use.';
  const owner = identityOf(directory, username) ?? { username, role: 'device' };
  return parts.server.connectHandler.withRoom(clientId, owner, () =>
    roaming.takeOffered(offer, from, parts.random.next()).catch((error: unknown) => parts.ingress.noteRefusal(error)),
  );
}
