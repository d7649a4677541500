import { damageProblems } from '../../core/base/files/index.ts';
import { LossLog } from '../monitoring/loss-log.ts';
import type { BrokerContext, BrokerPart } from './part.ts';

/** Maintains the journal and the retained messages, and reports their losses. */
export function createJournal({ config, store, counters, messageRouter, clock, log }: BrokerContext): BrokerPart {
  const lossLog = new LossLog({ journal: store.log, clock, log });
  store.queue.onCommit = (tookMs) => counters.committed(tookMs);
  messageRouter.onDropped = (session, dropped) => lossLog.dropped(session, dropped);
  return {
    start: async () => lossLog.damage(),
    health: () => ({ problems: damageProblems(config.dataDir) }),
    tick: () => counters.rotate(),
    sweep() {
      lossLog.damage();
      store.state.retained.expire(clock.wallMs());
      store.state.retained.forgetTombstones(clock.wallMs() - config.limits.tombstoneAgeMsMax);
    },
    stop: () => store.close(),
  };
}
