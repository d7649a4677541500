import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type Delivery, lostJournalSchema } from '../accounting/index.ts';

const CHANNEL = 'lost-journals';
/** How often a lost journal's counts are resent. A peer ignores them until it has noticed the loss itself. */
const REPEAT = { everyMs: 1_000, times: 30 };

/**
 * When the shard map changes, sends the other gateways the delivery gap record and last known counts of each lost broker journal.
 * Only gateways keep these, so replacing their disks one by one would otherwise erase the record of the loss.
 */
export function handOverLosses(
  transport: Pick<Transport, 'send' | 'onFrame'>,
  delivery: Delivery,
): { send(peers: readonly string[]): void; stop(): void } {
  const stop = transport.onFrame(CHANNEL, (_peer, bytes) => {
    const lost = tryParseJson(bytes, lostJournalSchema);
    if (lost !== undefined) delivery.mergeLostJournal(lost);
  });
  const send = (peers: readonly string[]): void => {
    for (const lost of delivery.lostJournals()) {
      for (const peer of peers) transport.send(peer, CHANNEL, Buffer.from(JSON.stringify(lost)));
    }
  };
  return { send, stop };
}

/**
 * Sends the peers the last delivery counts of each lost broker journal. Only this gateway may know how many of the journal's readings were
 * stored, so if its disk were lost too, the peers would otherwise count those readings as dropped.
 */
export function shareLostCounts(
  transport: Pick<Transport, 'send'>,
  delivery: Delivery,
  { clock, peers }: { clock: Clock; peers: () => readonly string[] },
): () => void {
  let left = 0;
  const timer: OnDemandTimer = new OnDemandTimer(clock, REPEAT.everyMs, () => {
    for (const { journal } of delivery.lostJournals()) {
      if (journal.hasCopies || journal.isRecovered) continue;
      for (const peer of peers()) transport.send(peer, CHANNEL, Buffer.from(JSON.stringify({ journal })));
    }
    if (--left > 0) timer.arm();
  });
  delivery.onJournalLost = () => {
    left = REPEAT.times;
    timer.arm();
  };
  return () => {
    delivery.onJournalLost = undefined;
    timer.cancel();
  };
}
