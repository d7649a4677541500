import type { Balancer } from '../load-balancing/index.ts';
import type { FastPath } from '../mqtt/fast-path/fast-path.ts';
import { type Ingress, MqttServer, OfflineSessions, Roaming } from '../mqtt/server/index.ts';
import { LostSessions, MissedReadings, Rejoin } from '../session-failover/index.ts';
import type { Feed } from './feed.ts';
import type { Links } from './links.ts';
import { fireOrphanedWills, fireWill } from './orphaned-wills.ts';
import type { BrokerContext, BrokerPart } from './part.ts';
import { createSessionDrain, type SessionDrain } from './session-drain.ts';

/** With replication, a session counts as lost if no broker has adopted it in this time. */
const ADOPTION_MS_MAX = 20_000;

interface SessionsOptions {
  links: Links;
  feed: Feed;
  ingress: Ingress;
  hotPath: FastPath | undefined;
  balancer: Balancer;
  hasAlternative: () => boolean;
  willReconnect: Parameters<MqttServer['stop']>[0];
}

/** The MQTT server, with the sessions and wills of its clients. */
export interface Sessions extends BrokerPart, SessionDrain {
  server: MqttServer;
  lostSessions: LostSessions;
}

export function createSessions(context: BrokerContext, options: SessionsOptions): Sessions {
  const { config, store, directory, log } = context;
  const { links, feed, ingress, hotPath, balancer, hasAlternative, willReconnect } = options;
  const { port, federation, replication } = links;
  const offline = new OfflineSessions({ ...context, ingress, isClockSynced: feed.isClockSynced });
  const shared = { ...context, ingress, offline, port, cluster: federation };
  const isDraining = (): boolean => balancer.isDraining;
  const roaming = new Roaming({ ...shared, ...config.sessions, incarnation: () => port.incarnation, isDraining });
  federation.onReachableChanged(() => context.stopped.aborted || ingress.stamps.start());
  const lostSessions = new LostSessions({ ...shared, graceMs: replication === undefined ? 0 : ADOPTION_MS_MAX });
  const missed = new MissedReadings(shared, lostSessions);
  offline.onDiscarding = (session) => missed.discarding(session);
  const server = new MqttServer({
    ...shared,
    intake: feed.intake,
    recorder: feed.recorder,
    held: feed.held,
    observer: feed.observer,
    roaming,
    hasAlternative,
    serverReference: () => balancer.serverReference(),
    interestSettled: () => federation.interestSettled(config.links.interestWaitMsMax),
    linger: (filter) => federation.linger(filter),
    isDraining,
    ...(hotPath && { openFastPath: (connection, stream) => hotPath.openFastPath(connection, stream) }),
  });
  return {
    ...createSessionDrain({ ...shared, balancer, server, roaming, lostSessions }),
    server,
    lostSessions,
    async start() {
      missed.start();
      await server.start();
      offline.start();
      const wills = { store, ingress, offline, policy: { ...config, directory } };
      const rejoin = new Rejoin({ ...shared, federation, roaming });
      replication?.keepSessions(
        { ...shared, roaming, server, lostSessions, fireWill: (will, stampMs) => fireWill(wills, will, stampMs) },
        rejoin,
      );
      await fireOrphanedWills(wills);
    },
    health: () => ({ connections: server.connections, subscriptions: server.subscriptions, problems: missed.check() }),
    tick: () => lostSessions.check(),
    async sweep() {
      roaming.sweep();
      await offline.sweep().catch((error) => log.warn({ error }, 'session expiry failed; retrying in a minute'));
    },
    halt() {
      missed.check();
      roaming.stop();
      ingress.stamps.stop();
      offline.stop();
      lostSessions.stop();
    },
    stop: () => server.stop(willReconnect),
  };
}
