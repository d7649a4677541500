import { tryParseJson } from '../../../core/bytes/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type Delivery, lostJournalSchema } from '../accounting/index.ts';

const CHANNEL = 'lost-journals';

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
