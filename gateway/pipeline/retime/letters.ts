import type { StampedReading } from '../../../core/protocol/index.ts';
import type { DeadLetterStore, StoredDeadLetter } from '../dead-letters/index.ts';
import type { Entry } from './entries.ts';
import { shifted } from './move.ts';

export type Amendment = (letter: StoredDeadLetter) => StoredDeadLetter;

const PAGE = 1_000;

const pointKey = ({ site, device, tsMs, tieBreak, seq }: StampedReading): string =>
  `${site}/${device}/${tsMs}/${tieBreak ?? seq}`;

/** The ids of the dead letters caused by one period of wrong clock time: future timestamps, and times beyond a store's retention. */
export async function lettersOf(
  letters: Pick<DeadLetterStore, 'list'>,
  batches: AsyncIterable<Entry[]>,
  wrongReading: (entry: Entry) => StampedReading | undefined,
): Promise<Set<number>> {
  const byKey = new Map<string, number[]>();
  for (let page = await letters.list(0, PAGE); page.length > 0;) {
    for (const letter of page) {
      const key = keyOf(letter);
      if (key !== undefined) byKey.set(key, [...(byKey.get(key) ?? []), letter.id]);
    }
    page = await letters.list((page.at(-1) as StoredDeadLetter).id + 1, PAGE);
  }
  const ids = new Set<number>();
  if (byKey.size === 0) return ids;
  for await (const entries of batches) {
    for (const entry of entries) {
      const reading = wrongReading(entry);
      const key = entry.kind === 'refused' ? `${entry.receivedMs}/${entry.tieBreak}` : reading && pointKey(reading);
      for (const id of byKey.get(key ?? '') ?? []) ids.add(id);
    }
  }
  return ids;
}

export function amendment(offsetMs: number): Amendment {
  return (letter) => {
    if ('message' in letter) return { ...letter, atMs: letter.atMs + offsetMs };
    const { record } = letter;
    if (record.type !== 'reading') return letter;
    // Clears the store's rejection reason, which applied to the old timestamp.
    return { ...letter, reason: '', record: { ...record, reading: shifted(record.reading, offsetMs) } };
  };
}

function keyOf(letter: StoredDeadLetter): string | undefined {
  if ('message' in letter) return `${letter.atMs}/${letter.message.tieBreak}`;
  return letter.record.type === 'reading' ? pointKey(letter.record.reading) : undefined;
}
