import { isIngestedMeshTopic } from '../topic-filters/index.ts';
import type { BrokerContext } from './part.ts';

/**
 * Drops the messages that a rolled-back journal had queued below `end`, except readings. A client may have received them long ago,
 * and an old `ON` would now come without the `OFF` that followed it.
 */
export function dropRolledBackQueues({ store, messageRouter, counters, log }: BrokerContext, end: number): void {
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
