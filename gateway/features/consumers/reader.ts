import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import type { ChangedRow } from '../../../core/clients/store-client/index.ts';
import { HEADER_FIELDS } from '../../../core/history/erasure.ts';
import { ALL_TIME } from '../../../core/history/index.ts';
import { compareBytes, formatSeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import { isRawField, type ReadingPoint } from '../../../core/protocol/index.ts';
import { encodePosition, idOf, type Position, textOf } from './position.ts';
import { type Block, nextPage, SERIES_MAX } from './round.ts';
import type { Stores } from './stores.ts';

/** The pause between rounds, which find imports and whatever else did not pass a gateway. Gateways defer their writes as long. */
const ROUND_MS = 5_000;
/** Another gateway announces a reading before its write has reached the stores, so a second round follows. */
const SECOND_ROUND_MS = 50;
/** The most readings that are delivered ahead of a round. Each makes the position longer. */
const AHEAD_MAX = 64;

/**
 * A running consumer at one gateway. Readings that this gateway ingests are passed on at once; the rounds guarantee completeness. Nothing
 * here needs to be kept: without it, a consumer just starts with a round.
 */
export class Reader {
  /** Whether the last request wanted a device. */
  wants: (site: string, device: string) => boolean = () => false;
  readAtMs = 0;
  /** The revision of the labels at the last request, if it needed them. */
  labels: number | undefined;
  readonly #stores: Stores;
  readonly #clock: Clock;
  readonly #live = new Map<string, Block>();
  #changed = Promise.withResolvers<void>();
  #roundAtMs = 0;
  #isAnnounced = false;
  #lastPosition = '';
  #limit = SERIES_MAX;

  constructor(stores: Stores, clock: Clock) {
    this.#stores = stores;
    this.#clock = clock;
  }

  get isFull(): boolean {
    return this.#live.size >= AHEAD_MAX;
  }

  take({ measurement, tags, fields: all, reading, tieBreak }: ReadingPoint): void {
    const key = formatSeriesKey({ measurement, tags: new Map(Object.entries(tags)) });
    const fields = Object.keys(all).filter((name) => !HEADER_FIELDS.has(name) && !isRawField(name));
    const row: ChangedRow = [reading.tsMs, tieBreak, ...fields.sort(compareBytes).map((name) => all[name] as number)];
    this.#live.set(idOf(row[0], textOf(key, fields, row)), { key, fields, rows: [row] });
    this.#changed.resolve();
  }

  /** Starts a round, for a reading that only the stores can supply. */
  announce(): void {
    this.#isAnnounced = true;
    this.#changed.resolve();
  }

  /** `isScoped`: `isWanted` knows the devices' locations only as they were when the request arrived. */
  async read(position: Position, isWanted: (key: string) => boolean, isScoped: boolean): ReturnType<typeof nextPage> {
    const clock = this.#clock;
    const isContinued = !position.round && encodePosition(position) === this.#lastPosition;
    const isDue = () => !isContinued || this.#isAnnounced || position.sent.length + this.#live.size >= AHEAD_MAX;
    const waitMs = isDue() || this.#live.size > 0 ? 0 : this.#roundAtMs - clock.monotonicMs();
    if (waitMs > 0) {
      this.#changed = Promise.withResolvers();
      await waitAtMost(clock, waitMs, this.#changed.promise);
    }
    const isLive = !isDue() && this.#live.size > 0 && clock.monotonicMs() < this.#roundAtMs;
    // The next request starts the round, which would otherwise pass over a device that entered the scope during the wait.
    if (!isLive && isScoped && waitMs > 0) return { blocks: [], events: [], position };
    const page = isLive ? this.#livePage(position, isWanted) : await this.#storedPage(position, isWanted);
    this.#lastPosition = encodePosition(page.position);
    return page;
  }

  #livePage(position: Position, isWanted: (key: string) => boolean): Awaited<ReturnType<typeof nextPage>> {
    const live = [...this.#live].filter(
      ([id, { key, rows }]) => !position.sent.includes(id) && rows[0]![0] >= position.fromMs && isWanted(key),
    );
    this.#live.clear();
    const sent = [...position.sent, ...live.map(([id]) => id)];
    return { blocks: live.map(([, block]) => block), events: [], position: { ...position, sent } };
  }

  async #storedPage(position: Position, isWanted: (key: string) => boolean): ReturnType<typeof nextPage> {
    if (!position.round) {
      this.#roundAtMs = this.#clock.monotonicMs() + (this.#isAnnounced ? SECOND_ROUND_MS : ROUND_MS);
      this.#isAnnounced = false;
      this.#live.clear();
    }
    const page = await nextPage(this.#stores, position, isWanted, this.#limit);
    // A page of long histories covers few series, and listing more would cost more than reading.
    const isCut = (page.position.round?.timeMs ?? ALL_TIME.toMs) < ALL_TIME.toMs;
    this.#limit = isCut ? Math.min(SERIES_MAX, 16 + 2 * page.blocks.length) : SERIES_MAX;
    const sent = new Set(page.events.some(({ type }) => type === 'reset') ? [] : position.sent);
    const times = new Set([...sent, ...this.#live.keys()].map((id) => Number.parseInt(id, 10)));
    for (const block of times.size > 0 ? page.blocks : [])
      block.rows = block.rows.filter((row) => {
        const id = times.has(row[0]) ? idOf(row[0], textOf(block.key, block.fields, row)) : '';
        this.#live.delete(id);
        return !sent.delete(id);
      });
    // What a whole round did not meet is still on its way, or was rejected by the store.
    page.position.sent = page.position.round ? [...sent] : [...sent].slice(-AHEAD_MAX / 2);
    return page;
  }
}
