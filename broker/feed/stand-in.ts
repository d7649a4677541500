import type { Logger } from 'pino';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { stateFile } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import {
  clockEraSchema,
  extendLineage,
  type FeedCursor,
  type FeedRequest,
  type FeedResult,
  feedCursorSchema,
  isForked,
  type Lineage,
  lineageSchema,
  runBefore,
} from '../../core/protocol/index.ts';
import type { BrokerState } from '../persistence/state/index.ts';
import type { Copy, HeldCopies } from '../replication/index.ts';
import { savedSpans, spansVersion } from './input-rules.ts';
import { FeedReader } from './reader.ts';
import type { Consumer } from './scan.ts';

export interface StandInOptions {
  site: string;
  /** The file for the cursors. */
  path: string;
  copies: HeldCopies;
  log: Logger;
}

const progressSchema = z.object({
  broker: z.string(),
  epoch: z.string(),
  holders: z.array(z.string()).readonly().optional(),
  shards: z.array(feedCursorSchema.extend({ received: z.int() })),
  /**
   * Identifies the journal history that the cursors refer to, since a journal restored from a backup reuses offsets for other records. The
   * cursors may be ahead of this broker's copy, if gateways read from a longer one.
   */
  lineage: lineageSchema.optional(),
  isFinal: z.boolean(),
});
/** The site's cursors in one copy. Once final, it outlasts the copy, for gateways that were offline. */
type Progress = z.infer<typeof progressSchema>;
const progressFile = (path: string) => stateFile(path, z.array(progressSchema));

interface Served {
  copy: Copy;
  state: BrokerState;
  reader: FeedReader;
}

const USER = 'feed';
/** Limit on remembered copies. The oldest is forgotten first. */
const PROGRESS_MAX = 64;

export const erasTopic = (site: string, broker: string): string => `lattice/v1/${site}/clock-eras/${broker}`;
const isDrained = ({ shards }: Progress): boolean => shards.every(({ offset, received }) => offset >= received);
const lengthOf = ({ shards }: Progress): number => shards.reduce((sum, { received }) => sum + received, 0);
/**
 * Derives a feed epoch for a copy whose journal has forked (diverged after a restore). It appends the id of the broker run that wrote the
 * copy's last record, so that copies of different branches get different epochs.
 */
const branchEpoch = (epoch: string, { runs, end }: Copy): string => `${epoch}-${runBefore(runs, end)}`;

/**
 * Serves the feeds of lost brokers from this broker's copies of their journals. It never writes to a copy, since the broker may be
 * running behind a partition; the cursors have a file of their own.
 */
export class StandIn {
  readonly #options: StandInOptions;
  readonly #served = new Map<Progress, Served>();
  /** The end and state that each copy had when it was last opened. */
  readonly #opened = new WeakMap<Copy, string>();
  /** By broker: a released copy that ended before the journal's first reading. Gateways still need this holder's response. */
  readonly #empty = new Map<string, Pick<Progress, 'holders' | 'shards' | 'lineage'>>();
  #progress: Progress[] | undefined;
  readonly #serially = serial();

  constructor(options: StandInOptions) {
    this.#options = options;
    options.copies.use(USER, () => void this.#refresh());
  }

  async stop(): Promise<void> {
    await this.#serially.idle();
  }

  list(): { broker: string; epoch: string; isEnded: boolean }[] {
    return [...this.#served]
      .filter(([progress]) => !isDrained(progress))
      .map(([{ broker, epoch }, { copy, state }]) => ({
        broker,
        epoch,
        isEnded: copy.state === 'ended' || epoch !== state.feed.epoch,
      }));
  }

  /** Undefined without such a copy, and for other sites: the filters that the lost broker applied to them are not known here. */
  async answer(
    request: Extract<FeedRequest, { type: 'state' | 'fetch' | 'commit' }>,
    of: { broker: string; epoch: string },
    consumer: Consumer,
  ): Promise<FeedResult | undefined> {
    const { site } = this.#options;
    if (consumer.site !== site) return undefined;
    await this.#refresh();
    // A folder that is restored from a backup keeps its epoch for a while, so there can be several copies.
    const ofEpoch = (this.#progress ?? [])
      .filter(
        (each) => each.broker === of.broker && each.epoch === of.epoch && (each.isFinal || this.#served.has(each)),
      )
      .sort((a, b) => lengthOf(a) - lengthOf(b));
    const lineage = request.lineage ?? ofEpoch.at(-1)?.lineage;
    const matches = ofEpoch.filter((each) => !isForked(each.lineage, lineage));
    for (const each of ofEpoch) if (consumer.isGateway && !matches.includes(each)) this.#branchOff(each);
    const progress = matches.at(-1);
    if (progress === undefined) {
      const empty = request.type === 'state' && ofEpoch.length === 0 ? this.#empty.get(of.broker) : undefined;
      if (empty === undefined || isForked(empty.lineage, lineage)) return undefined;
      const shards = empty.shards.map((each) => ({ ...each, oldest: 0 }));
      return { type: 'state', epoch: of.epoch, site, ...empty, shards };
    }
    const served = this.#served.get(progress);
    if (request.type === 'state') {
      const shards = progress.shards.map((each) => ({ ...each, oldest: 0 }));
      const { holders } = served?.copy ?? progress;
      return { type: 'state', epoch: of.epoch, site, holders, shards, lineage: progress.lineage };
    }
    if (request.type === 'commit') {
      for (const each of matches) advance(each, request.cursors, request.lineage);
      await this.#serially(() => this.#save());
      return { type: 'committed' };
    }
    if (served === undefined) return undefined;
    const { state } = served;
    const batch = await served.reader.read(request.from, { ...consumer, isInProcess: false });
    const spans = savedSpans(state, { site, id: of.broker }, state.position + 1) ?? [];
    const version = spansVersion(spans);
    const [saved] = state.retained.matching(erasTopic(site, of.broker));
    const eras = (saved && tryParseJson(saved.payload, z.array(clockEraSchema))) ?? [];
    return {
      ...batch,
      lineage: progress.lineage,
      eras: eras.map((era) => ({ ...era, isOpen: era.isOpen && served.copy.state !== 'ended' })),
      ...(request.rulesVersion !== version && { rules: { version, spans } }),
    };
  }

  /**
   * Gives a new epoch to a copy that has diverged from the journal that the gateways read. Under the old epoch, its offsets stand for other
   * messages, so its unread messages could not be served.
   */
  #branchOff(progress: Progress): void {
    const copy = this.#served.get(progress)?.copy;
    if (copy === undefined) return;
    progress.epoch = branchEpoch(progress.epoch, copy);
    progress.lineage = { runs: copy.runs, end: copy.end };
    for (const each of progress.shards)
      Object.assign(each, { offset: Math.min(each.offset, each.received), counts: {} });
  }

  /** Never rejects. A failed save is repeated by the next call. */
  #refresh(): Promise<void> {
    return this.#serially(() => this.#update()).catch(() => {});
  }

  async #update(): Promise<void> {
    const { path, copies, log } = this.#options;
    // Without the file, the gateways commit their cursors again.
    this.#progress ??= (await progressFile(path).load()) ?? [];
    const held = copies.list();
    const versionOf = ({ end, state }: Copy): string => `${end} ${state}`;
    const changed = held.filter((copy) => this.#opened.get(copy) !== versionOf(copy));
    for (const [progress, { copy }] of this.#served)
      if (changed.includes(copy) || !held.includes(copy)) this.#served.delete(progress);
    for (const copy of changed) {
      this.#opened.set(copy, versionOf(copy));
      if (copy.state === 'live') continue;
      await this.#open(copy, this.#progress).catch((error: unknown) => {
        log.error({ origin: copy.origin, reason: messageOf(error) }, "cannot read the copy of a lost broker's journal");
        if (codeOf(error) === 'DATA_DAMAGED') copy.done(USER, false);
      });
    }
    if (this.#finished().length > 0) await this.#save();
  }

  async #open(copy: Copy, all: Progress[]): Promise<void> {
    const { origin: broker, incarnation, holders } = copy;
    const store = await copy.open();
    const { feed } = store.state;
    // A journal has no epoch until a gateway asks. One is made up only when its broker can no longer choose another.
    const epoch = feed.epoch ?? (copy.state === 'ended' && feed.received.some(Boolean) ? incarnation : undefined);
    const shards = feed.cursorsOf(this.#options.site).map(({ shard, offset, counts }) => {
      return { shard, offset, counts: epoch === feed.epoch ? counts : {}, received: feed.received[shard] as number };
    });
    const lineage = { runs: copy.runs, end: copy.end };
    if (epoch === undefined) {
      if (copy.state === 'ended') this.#empty.set(broker, { holders, shards, lineage });
      return copy.done(USER, false);
    }
    const progress = { broker, epoch, holders, shards, lineage, isFinal: false };
    const epochs = [epoch, branchEpoch(epoch, copy)];
    const earlier = all.find(
      (each) =>
        each.broker === broker &&
        epochs.includes(each.epoch) &&
        !isForked(each.lineage, copy) &&
        !this.#served.has(each),
    );
    this.#served.set(progress, { copy, state: store.state, reader: new FeedReader(store) });
    if (earlier !== undefined) {
      all.splice(all.indexOf(earlier), 1);
      if (earlier.epoch !== epoch) this.#branchOff(progress);
      advance(progress, earlier.shards, earlier.lineage);
    }
    if (all.push(progress) > PROGRESS_MAX)
      all.splice(
        all.findIndex((each) => !this.#served.has(each)),
        1,
      );
  }

  #finished(): [Progress, Served][] {
    return [...this.#served].filter(([progress, { copy }]) => copy.state === 'ended' && isDrained(progress));
  }

  /** Saves the cursors, and then releases the copies that are ended and drained. */
  async #save(): Promise<void> {
    const finished = this.#finished();
    for (const [progress] of finished) progress.isFinal = true;
    await progressFile(this.#options.path).save(this.#progress ?? []);
    for (const [progress, { copy }] of finished) {
      this.#served.delete(progress);
      copy.done(USER, false);
    }
  }
}

/** The greater offset wins, as at the origin. */
function advance(progress: Progress, cursors: readonly FeedCursor[], lineage: Lineage | undefined): void {
  const { shards } = progress;
  progress.lineage = extendLineage(progress.lineage, lineage);
  for (const { shard, offset, counts } of cursors) {
    if (offset > shards[shard]!.offset) Object.assign(shards[shard]!, { offset, counts });
  }
}
