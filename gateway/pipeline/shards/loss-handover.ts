import { tryParseJson } from '../../../core/bytes/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type Delivery, lostJournalSchema } from '../accounting/index.ts';

const CHANNEL = 'lost-journals';

/**
 * Sends the other gateways the gap and last counts of each lost broker journal when the shard map changes. Only gateways remember
 * those, so replacing their disks one by one would otherwise erase the record of the loss.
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
