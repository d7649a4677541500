import { listenError } from '../../core/base/process/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { createFederation, type LinkFederation } from '../federation/index.ts';
import { LinkGaps } from '../monitoring/link-gaps.ts';
import { StalledStreams } from '../monitoring/stalled-streams.ts';
import { type Ingress, LinkPacer } from '../mqtt/server/index.ts';
import { ShareRouter } from '../mqtt/shared-subscriptions/index.ts';
import { renewIncarnation } from '../persistence/journal/index.ts';
import type { Session } from '../persistence/state/index.ts';
import { isIngestedMeshTopic } from '../topic-filters/index.ts';
import { BrokerFederationPort } from './federation-port.ts';
import type { BrokerContext, BrokerPart } from './part.ts';
import type { BrokerReplication, ReplicationHooks } from './replication.ts';
import { createRollbackWitness } from './rollback-witness.ts';
import { markUnlinked } from './unlinked-mark.ts';

/** The connections to the other brokers. */
export interface Links extends BrokerPart {
  port: BrokerFederationPort;
  federation: LinkFederation;
  /** Undefined unless `ack` is `replicated`. */
  replication: BrokerReplication | undefined;
  shares: ShareRouter<Session>;
}

export function createLinks(context: BrokerContext, hooks: ReplicationHooks & Pick<Ingress, 'publishOwn'>): Links {
  const { config, brokerId, site, store, messageRouter, clock, random, log, federate = createFederation } = context;
  const { siteKey, links } = config;
  const shares = new ShareRouter<Session>({
    brokerId,
    groups: store.state.shares,
    clientIdOf: ({ clientId }) => clientId,
    isConnected: (session) => messageRouter.isConnected(session),
    loadOf: ({ queue }) => queue.size,
    shareNodes: (topic) => federation.shareNodes(topic),
  });
  const gaps = new LinkGaps({
    ...context,
    publish: (gap, onRefused) =>
      hooks.publishOwn(meshTopic(site, brokerId, 'linkgap'), Buffer.from(JSON.stringify(gap)), { qos: 1, onRefused }),
  });
  const pacer = new LinkPacer({ messageRouter, clock, queueMessagesMax: config.limits.sessionQueueMessagesMax });
  const unlinked = markUnlinked(context);
  const dropEarlierCopy = (end: number): void => {
    // A journal restored from an old copy reuses feed offsets. Force a new feed epoch, so that gateways can tell the new offsets from those
    // that they have already read.
    store.state.feed.epoch = undefined;
    port.rolledBackUntil = Math.max(port.rolledBackUntil, end);
    dropRolledBackQueues(context, end);
  };
  const onRollback = (node: string, end = port.unlinkedFrom): void => {
    log.warn({ code: 'JOURNAL_OLDER', node }, 'a peer has seen records beyond the end of this journal');
    dropEarlierCopy(end);
  };
  const port: BrokerFederationPort = new BrokerFederationPort({
    ...context,
    renewIncarnation: () => {
      dropEarlierCopy(port.unlinkedFrom);
      return renewIncarnation(config.dataDir, random);
    },
    pacer,
    shares,
    noteGap: (to, cause, count) => gaps.note(to, cause, count),
  });
  port.unlinkedFrom = unlinked.from;
  if (unlinked.incarnation && unlinked.incarnation !== port.incarnation)
    port.former = { incarnation: unlinked.incarnation, onRollback };
  if (context.replicate !== undefined) port.gate = { onAdvanced: () => {} };
  const limits = { backlogAgeMsMax: links.backlogAgeMsMax };
  const isLowWear = config.wear === 'low';
  const federation: LinkFederation = federate({ port, config: links, siteKey, clock, random, log, limits, isLowWear });
  federation.onReachableChanged(unlinked.clear);
  federation.onReachableChanged((joined) => {
    if (joined.length > 0) port.relinkedAt = store.log.nextPosition;
  });
  const stalls = new StalledStreams(clock);
  const witness = createRollbackWitness(context, port, federation, (peer, end) => {
    federation.dropRolledBack?.(peer, end);
    onRollback(peer, end);
  });
  const replication = context.replicate?.(federation, port, hooks);
  return {
    port,
    federation,
    replication,
    shares,
    async start() {
      await witness.start?.();
      replication?.start();
      await federation.start().catch((error: unknown) => {
        throw links.listen === undefined ? error : listenError(error, links.listen.host, links.listen.port);
      });
    },
    health() {
      const streams = federation.streams();
      const problems = stalls.problems(streams, store.log.nextPosition);
      return { links: federation.states(), streams, replication: replication?.state(), problems };
    },
    tick() {
      gaps.flush();
      witness.tick?.();
    },
    halt: () => pacer.stop(),
    async stop() {
      await replication?.stop();
      await federation.stop();
      await witness.stop?.();
      gaps.flush();
    },
  };
}

/**
 * Drops the messages that a rolled-back journal had queued below `end`, except readings. A client may have received them long ago,
 * and an old `ON` would now come without the `OFF` that followed it.
 */
function dropRolledBackQueues({ store, messageRouter, counters, log }: BrokerContext, end: number): void {
  for (const session of store.state.sessions.values()) {
    if (session.isGateway || messageRouter.isConnected(session)) continue;
    const ids = [...session.queue.deliveries()]
      .filter(({ message, phase }) => message.position < end && phase !== 'released')
      .flatMap(({ id, message }) => (isIngestedMeshTopic(message.topic) ? [] : [id]));
    if (ids.length === 0) continue;
    const { clientId } = session;
    session.remove(ids);
    counters.dropped += ids.length;
    log.warn({ code: 'JOURNAL_OLDER', clientId, dropped: ids.length }, 'dropped messages queued before the rollback');
    // If the journal refuses the record, the next checkpoint saves the change.
    store.commit({ kind: 'acked', acks: [[clientId, ids]] }).catch(() => {});
  }
}
