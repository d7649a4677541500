import { setImmediate as turn } from 'node:timers/promises';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import { type Readable, recordPoint } from '../buffer/index.ts';
import { type EditFilter, NO_EDITS } from '../edit-filter.ts';
import type { DeadLetterStore, MessageLetter, StoredDeadLetter } from './dead-letter-store.ts';

export interface ReplayOptions {
  letters: Pick<DeadLetterStore, 'list' | 'remove'>;
  stores: readonly TimeSeriesStore[];
  edits?: EditFilter | undefined;
  /** Called for each record that a store now accepts. */
  onStored: (record: Readable) => void;
  /** Decodes a rejected message again. Resolves with the reason if it is still rejected. */
  ingest?: (letter: MessageLetter) => Promise<string | undefined>;
  /** Changes each dead letter before it is replayed. */
  amend?: ((letter: StoredDeadLetter) => StoredDeadLetter) | undefined;
}

export type Choice = readonly number[] | 'all';

export interface ReplayResult {
  stored: number;
  /** Rejected again, with the latest reason. */
  refused: { id: number; reason: string }[];
  /** How many dead letters belong to stores that are no longer configured. */
  withoutStore: number;
}

const PAGE = 1_000;

/** Retries dead letters at the stores that rejected them, and deletes those that succeed. Rejects with STORE_UNREACHABLE. */
export async function replay(options: ReplayOptions, choice: Choice): Promise<ReplayResult> {
  const { letters, stores, onStored, amend, edits = NO_EDITS } = options;
  const result: ReplayResult = { stored: 0, refused: [], withoutStore: 0 };
  for await (const stored of pagesOf(letters, choice)) {
    const page = amend === undefined ? stored : stored.map(amend);
    await replayMessages(
      options,
      page.filter((letter) => 'message' in letter),
      result,
    );
    const records = page.filter((letter) => 'record' in letter);
    for (const [name, all] of Map.groupBy(records, ({ store }) => store)) {
      const store = stores.find((one) => one.name === name);
      if (store === undefined) {
        result.withoutStore += all.length;
        continue;
      }
      const own: typeof all = [];
      for (const letter of all) {
        if (await store.stillRejects?.(letter.reason)) result.refused.push({ id: letter.id, reason: letter.reason });
        else own.push(letter);
      }
      const points = own.map(({ record }) =>
        'reading' in record ? edits.pointOf(record.reading) : recordPoint(record),
      );
      const { rejected } = await edits.write(store, points);
      const reasons = new Map(rejected.map(({ index, reason }) => [index, reason]));
      const taken = own.filter((_letter, at) => !reasons.has(at));
      for (const [at, reason] of reasons) result.refused.push({ id: own[at]?.id ?? 0, reason });
      await letters.remove(taken.map(({ id }) => id));
      for (const { record } of taken) onStored(record);
      result.stored += taken.length;
    }
  }
  return result;
}

async function replayMessages(
  { letters, ingest }: ReplayOptions,
  page: MessageLetter[],
  result: ReplayResult,
): Promise<void> {
  // Gives each message its own turn of the event loop, since a codec may take long.
  let previous = Promise.resolve();
  const reasons = await Promise.all(
    page.map((letter) => {
      previous = previous.then(() => turn());
      return previous.then(() => (ingest === undefined ? letter.reason : ingest(letter)));
    }),
  );
  const taken: number[] = [];
  for (const [index, { id }] of page.entries()) {
    const reason = reasons[index];
    if (reason === undefined) taken.push(id);
    else result.refused.push({ id, reason });
  }
  await letters.remove(taken);
  result.stored += taken.length;
}

/** Deletes the chosen dead letters, and resolves with their number. */
export async function discard(letters: Pick<DeadLetterStore, 'list' | 'remove'>, choice: Choice): Promise<number> {
  let count = 0;
  for await (const page of pagesOf(letters, choice)) {
    await letters.remove(page.map(({ id }) => id));
    count += page.length;
  }
  return count;
}

async function* pagesOf(letters: Pick<DeadLetterStore, 'list'>, choice: Choice): AsyncGenerator<StoredDeadLetter[]> {
  const wanted = choice === 'all' ? undefined : new Set(choice);
  const sorted = [...(wanted ?? [0, Number.POSITIVE_INFINITY])].sort((one, other) => one - other);
  let from = sorted[0] ?? Number.POSITIVE_INFINITY;
  for (;;) {
    const page = await letters.list(from, PAGE);
    const last = page.at(-1);
    if (last === undefined) return;
    const chosen = wanted === undefined ? page : page.filter(({ id }) => wanted.has(id));
    if (chosen.length > 0) yield chosen;
    from = last.id + 1;
    if (from > (sorted.at(-1) as number)) return;
  }
}
