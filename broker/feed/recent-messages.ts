import { asBuffer } from '../../core/base/bytes/index.ts';
import { sampleOf, UNREAD_LIMITS } from '../../core/inputs/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import { IngestedCursor } from '../persistence/state/index.ts';

/** How far back to search, in the feed's marks, which are 1 MiB apart. */
const MARKS_MAX = 16;
const READ_BYTES = 256 * 1_024;
const PAYLOAD_BYTES_MAX = 16 * 1_024;

/** Searches the end of the journal for the last messages on the wanted topics, the latest first. Their `count` is 0. */
export async function recentMessages({ log, state }: BrokerStore, isWanted: (topic: string) => boolean) {
  const [cursor, end] = [new IngestedCursor(), state.position];
  const found: { topic: string; account: string; lastMs: number; bytes: Buffer }[] = [];
  for (let next = Math.max(log.firstPosition, state.feed.marks.at(-MARKS_MAX)?.position ?? 0); next <= end;) {
    const records = await log.read(next, READ_BYTES);
    for (const { payload } of records)
      for (cursor.open(asBuffer(payload)); cursor.next();) {
        const [topic, bytes] = [cursor.topic(), cursor.bytes.subarray(cursor.payloadStart, cursor.payloadEnd)];
        if (bytes.length === 0 || bytes.length > PAYLOAD_BYTES_MAX || !isWanted(topic)) continue;
        found.unshift({ topic, account: cursor.account(), lastMs: Math.floor(cursor.receivedMs), bytes });
        found.splice(UNREAD_LIMITS.samplesMax);
      }
    next = (records.at(-1)?.position ?? end) + 1;
  }
  return found.map(({ bytes, ...each }) => ({ ...each, count: 0, ...sampleOf(bytes) }));
}
