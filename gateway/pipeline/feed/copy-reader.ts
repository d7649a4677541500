import { ERROR_CODES } from '../../../core/base/errors/index.ts';
import type { FeedResult, FeedShardState } from '../../../core/protocol/index.ts';
import { followLineage, type Journal } from '../accounting/index.ts';
import { type FeedState, type Fetch, OriginReader, type OriginReaderOptions } from './origin-reader.ts';

type Copy = FeedState & { holder: string };
type CopyReaderOptions = OriginReaderOptions & { beforeCommit: () => unknown };

const TIMEOUT_MS = 5_000;
/** How long a lost journal's holders have to respond before the loss is recorded. A later response can still withdraw it. */
const HOLDERS_WAIT_MS = 30_000;

const lengthOf = ({ shards }: FeedState): number => shards.reduce((sum, { received }) => sum + received, 0);

/**
 * Reads an unreachable or lost journal from the longest of its copies on other brokers, and commits to all of them. A copy has the
 * journal's own epoch and offsets, so the counts carry on, and carry back if the broker returns.
 */
export class CopyReader extends OriginReader {
  readonly #journal: Journal;
  readonly #options: CopyReaderOptions;
  #longest: Copy | undefined;
  /** When the journal was first seen as lost, or its copies were last complete. */
  #doubtedMs: number | undefined;

  constructor(journal: Journal, options: CopyReaderOptions) {
    // This reader restarts at the end of each copy, which would abandon the messages that it had set aside.
    super(journal.broker, { ...options, slowRules: undefined });
    this.#journal = journal;
    this.#options = options;
  }

  protected override isNeeded(): boolean {
    return this.#journal.state !== 'up' && this.#journal.hasCopies === true;
  }

  override async refresh(signal: AbortSignal): Promise<Journal | undefined> {
    const { delivery, owns, clock } = this.#options;
    const journal = this.#journal;
    const found = await this.#findCopies(signal);
    if (found === undefined || signal.aborted) return undefined;
    // Skips copies whose history has diverged from the journal's, as after a restore from a backup. The brokers that hold them detect the
    // divergence from our next request, and then list them under a new epoch.
    const copies = found.filter(({ lineage }) => followLineage(journal, lineage));
    void this.#commit(copies);
    if (!this.isNeeded()) return undefined;
    const [longest] = copies;
    this.#longest = longest;
    for (const partition of longest ? journal.partitions : []) {
      const states = copies.map(({ shards }) => shards[partition.shard] as FeedShardState);
      const { offset, counts } = [partition.snapshot(), ...states].reduce((a, b) => (b.offset > a.offset ? b : a));
      partition.noteState({ ...(states[0] as FeedShardState), offset, counts });
    }
    delivery.noteJournalDrops(journal, owns, Math.round(clock.wallMs()));
    journal.isRecovered = this.#isComplete(copies);
    if (journal.state === 'lost') this.#conclude(copies, journal.isRecovered);
    return longest && journal;
  }

  protected override async fetch(request: Fetch, timeoutMs: number, signal: AbortSignal): Promise<FeedResult> {
    const { broker, epoch, lineage } = this.#journal;
    const longest = this.#longest;
    if (!this.isNeeded() || !longest || request.from.every(([shard, at]) => at >= longest.shards[shard]!.received))
      return { type: 'error', reason: 'unreachable', detail: 'The copy has no more messages.' };
    const ofCopy = { ...request, origin: longest.holder, lineage, copy: { broker, epoch } };
    const batch = await super.fetch(ofCopy, timeoutMs, signal);
    // The end of a copy may not be the end of the journal, which must therefore not count as caught up.
    return batch.type === 'batch' ? { ...batch, hasMore: true } : batch;
  }

  /** The copies that can be read now, longest first. Undefined if the gateway's own broker does not respond. */
  async #findCopies(signal: AbortSignal): Promise<Copy[] | undefined> {
    const { client } = this.#options;
    const { broker, epoch, lineage } = this.#journal;
    const listed = await client.request({ type: 'origins' }, TIMEOUT_MS, signal);
    if (listed.type !== 'origins') return undefined;
    const ask = async (holder: string): Promise<Copy[]> => {
      const state = await client.request(
        { type: 'state', origin: holder, lineage, copy: { broker, epoch } },
        TIMEOUT_MS,
        signal,
      );
      // A copy of another epoch has other readings at the same offsets.
      return state.type === 'state' && state.epoch === epoch ? [{ ...state, holder }] : [];
    };
    const others = listed.origins.filter(({ id, isReachable }) => isReachable && id !== broker);
    return (await Promise.all(others.map(({ id }) => ask(id)))).flat().sort((a, b) => lengthOf(b) - lengthOf(a));
  }

  async #commit(copies: readonly Copy[]): Promise<void> {
    const { client, beforeCommit } = this.#options;
    const { broker, epoch, lineage, partitions } = this.#journal;
    for (const { holder, shards } of copies) {
      const cursors = partitions
        .filter(({ shard, settledOffset }) => settledOffset > shards[shard]!.offset)
        .map((partition) => partition.snapshot())
        .map(({ shard, offset, counts }) => ({ shard, offset, counts }));
      if (cursors.length === 0) continue;
      await beforeCommit();
      client.send({ type: 'commit', origin: holder, epoch, lineage, cursors, copy: { broker, epoch } });
    }
  }

  /** Any one holder may have been the only one to sync the last messages, so all of them have to respond. */
  #isComplete(copies: readonly Copy[]): boolean {
    const hasResponded = (id: string): boolean => copies.some(({ holder }) => holder === id);
    const hasAll = this.#journal.partitions.every(
      ({ shard, received }) => received === copies[0]?.shards[shard]?.received,
    );
    return hasAll && copies.every(({ holders }) => holders?.every(hasResponded));
  }

  /** Records a lost journal's gap unless its copies are complete, and ends the reader once the holders have the last cursors. */
  #conclude(copies: readonly Copy[], isComplete: boolean): void {
    const { delivery, clock, log, save } = this.#options;
    const journal = this.#journal;
    if (isComplete || this.#doubtedMs === undefined) this.#doubtedMs = clock.monotonicMs();
    const mayComplete = copies.every(({ holders }) => holders !== undefined);
    if (!isComplete && mayComplete && clock.monotonicMs() - this.#doubtedMs < HOLDERS_WAIT_MS) return;
    delivery.noteRecovery(journal, isComplete, Math.round(clock.wallMs()));
    if (copies.some(({ shards }) => shards.some(({ offset, received }) => offset < received))) return;
    journal.hasCopies = false;
    if (isComplete) log.info({ origin: journal.broker }, 'stored the readings of a lost journal from its copy');
    else log.error({ code: 'FEED_JOURNAL_LOST', origin: journal.broker }, ERROR_CODES.FEED_JOURNAL_LOST.what);
    void save();
  }
}
