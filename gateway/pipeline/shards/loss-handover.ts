import { tryParseJson } from '../../../core/bytes/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type Delivery, lostJournalSchema } from '../accounting/index.ts';

const CHANNEL = 'lost-journals';

/**
 * Only gateways remember a lost journal. They share its gap and last counts when the shard map changes, so that replacing their
 * disks one by one does not erase the loss.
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
